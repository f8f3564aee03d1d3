package leaseholdtest

import (
	"regexp"
	"strings"
)

var (
	quartzWeekday      = regexp.MustCompile(`^[1-7]`)
	springWeekdayStep  = regexp.MustCompile(`^\+?(\*|sun|sun-7)/[2-7]`)
	notInKubernetes    = regexp.MustCompile(`[l#+]|(^|[^/])7`)
	kubernetesWildcard = regexp.MustCompile(`(^|,)[*?](/1)?(,|$)`)
	openStep           = regexp.MustCompile(`^(\d+)/(\d+)$`)
	zoneAbbreviation   = regexp.MustCompile(`^[A-Za-z]{3}$`)
)

// checkDays rejects, as the sidecar does, fields that mean other days in another scheduler.
func (p *parser) checkDays(day, weekday string, hasSeconds bool) {
	if !hasSeconds {
		p.check(!differsInKubernetes(day, weekday), "cron may run on other days than in a Kubernetes CronJob: write the days without a step")
		return
	}
	p.check(day != "?" || !quartzWeekday.MatchString(weekday), "1 is Monday in cron, and Sunday in Quartz: write names, such as MON")
	isAny := func(field string) bool { return field == "*" || field == "?" || field == "1/1" }
	p.check(isAny(day) || isAny(weekday) || weekday[0] == '+',
		"cron has a day of the month and a day of the week, of which Spring requires both, and cron only one: for both, write +%s", weekday)
	p.check(!springWeekdayStep.MatchString(weekday), "cron counts days of the week from Sunday, and Spring from Monday: write names, such as MON,WED,FRI")
}

func differsInKubernetes(day, weekday string) bool {
	if strings.ContainsAny(day, "lw") || notInKubernetes.MatchString(weekday) {
		return false
	}
	// If one field is a wildcard, only the other one counts. The schedulers disagree on which steps are wildcards.
	isWildcard := kubernetesWildcard.MatchString
	overrides := func(field, other string) bool {
		return isWildcard(field) && strings.Contains(field, "/") && !isWildcard(other)
	}
	if overrides(day, weekday) || overrides(weekday, day) || day == "1/1" && !isWildcard(weekday) {
		return true
	}
	// A step such as 1/2 ends on Saturday in Kubernetes. Here it can reach 7, which is Sunday.
	for part := range strings.SplitSeq(weekdayNumbers.Replace(weekday), ",") {
		if match := openStep.FindStringSubmatch(part); match != nil {
			if first, step := numberOr(match[1], 0), numberOr(match[2], 0); first > 0 && step > 0 && (7-first)%step == 0 {
				return true
			}
		}
	}
	return false
}

// isAbbreviation reports names such as EST, which often stand for another zone than their author means.
func isAbbreviation(zone string) bool {
	return zoneAbbreviation.MatchString(zone) && !strings.EqualFold(zone, "UTC") && !strings.EqualFold(zone, "GMT")
}
