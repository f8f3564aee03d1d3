package leaseholdtest

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

const sampledDays = 20

var (
	cronAliases = map[string]string{
		"@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *", "@monthly": "0 0 1 * *", "@weekly": "0 0 * * 0",
		"@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@hourly": "0 * * * *",
	}
	monthNumbers      = strings.NewReplacer(strings.Fields("jan 1 feb 2 mar 3 apr 4 may 5 jun 6 jul 7 aug 8 sep 9 oct 10 nov 11 dec 12")...)
	weekdayNumbers    = strings.NewReplacer(strings.Fields("-sun -7 sun 0 mon 1 tue 2 wed 3 thu 4 fri 5 sat 6 7-7 7 7- 0-")...)
	cronRange         = regexp.MustCompile(`^(?:[*?]|(\d+)(?:-(\d+))?)(?:/(\d+))?$`)
	openStepAfterPlus = regexp.MustCompile(`^\+\w+/`)
	weekdaySuffix     = regexp.MustCompile(`(#[1-5]|#?l)$`)
)

// cronGap validates the cron expression, and returns the time between its closest
// ticks. It ignores time zones and the shift by W.
func (p *parser) cronGap() time.Duration {
	text := strings.ToLower(strings.TrimSpace(p.Get("cron")))
	fields := strings.Fields(cmp.Or(cronAliases[text], text))
	hasSeconds := len(fields) == 6 && !strings.Contains(fields[2]+fields[4], "?")
	if p.check(len(fields) == 5 || hasSeconds, "cron is %q: give 5 fields, or 6 with a second first", text); p.err != nil {
		return 0
	}
	p.checkDays(fields[len(fields)-3], fields[len(fields)-1], hasSeconds)
	if !hasSeconds {
		fields = slices.Insert(fields, 0, "0")
	}
	units := []int{1, 60, 3600, 86400}
	levels := [][]int{
		p.cronValues(fields[0], 0, 59, 60), p.cronValues(fields[1], 0, 59, 60), p.cronValues(fields[2], 0, 23, 24),
		p.cronDays(fields[3], fields[4], fields[5]),
	}
	if p.check(len(levels[3]) > 0, "cron %q never matches a date", text); p.err != nil {
		return 0
	}
	// The span is the time from the first to the last tick within one unit of a level.
	gap, span := math.MaxInt32, 0
	for level, values := range levels {
		for i := 1; i < len(values); i++ {
			gap = min(gap, (values[i]-values[i-1])*units[level]-span)
		}
		span += (values[len(values)-1] - values[0]) * units[level]
	}
	return time.Duration(gap) * time.Second
}

// cronDays returns the first days with ticks within the calendar's cycle of 28 years.
func (p *parser) cronDays(day, month, weekday string) (due []int) {
	months := p.cronValues(monthNumbers.Replace(month), 1, 12, 12)
	var days []int
	hasLastDay := false
	for part := range strings.SplitSeq(day, ",") {
		if part = strings.TrimSuffix(part, "w"); part == "l" {
			hasLastDay = true
		} else {
			days = append(days, p.cronValues(part, 1, 31, 31)...)
		}
	}
	p.check(!openStepAfterPlus.MatchString(weekday), "a step after + in cron needs a range, such as +1-5/2")
	weekdays := map[string]bool{} // Such as "1" for all Mondays, "1#2" for the second, and "1l" for the last.
	for part := range strings.SplitSeq(weekdayNumbers.Replace(strings.TrimPrefix(weekday, "+")), ",") {
		suffix := weekdaySuffix.FindString(part)
		for _, value := range p.cronValues(strings.TrimSuffix(part, suffix), 0, 7, 7) {
			weekdays[strconv.Itoa(value%7)+strings.Replace(suffix, "#l", "l", 1)] = true
		}
	}
	needsBoth := weekday[0] == '+' || day == "*" || day == "?" || weekday == "*" || weekday == "?"
	for offset := 0; offset < 28*366 && len(due) < sampledDays; offset++ {
		date := time.Date(2024, 1, 1+offset, 0, 0, 0, 0, time.UTC)
		key := strconv.Itoa(int(date.Weekday()))
		byDay := slices.Contains(days, date.Day()) || hasLastDay && date.AddDate(0, 0, 1).Day() == 1
		byWeekday := weekdays[key] || weekdays[key+"#"+strconv.Itoa((date.Day()+6)/7)] ||
			weekdays[key+"l"] && date.AddDate(0, 0, 7).Day() <= 7
		if slices.Contains(months, int(date.Month())) && (byDay && byWeekday || !needsBoth && (byDay || byWeekday)) {
			due = append(due, offset)
		}
	}
	return due
}

// cronValues returns the values of a field in ascending order.
func (p *parser) cronValues(field string, low, high, maxStep int) (values []int) {
	for part := range strings.SplitSeq(field, ",") {
		match := cronRange.FindStringSubmatch(part)
		if p.check(match != nil, "%q in cron is not a value, a range or a step", part); p.err != nil {
			return nil
		}
		first, last, step := numberOr(match[1], low), numberOr(match[2], high), numberOr(match[3], 1)
		if part == match[1] {
			last = first
		}
		p.check(low <= first && first <= last && last <= high, "%q in cron must ascend from %d to %d", part, low, high)
		p.check(step >= 1 && step <= maxStep, "the step of %q in cron must be from 1 to %d", part, maxStep)
		for value := first; value <= last && p.err == nil; value += step {
			values = append(values, value)
		}
	}
	slices.Sort(values)
	return slices.Compact(values)
}

func numberOr(digits string, fallback int) int {
	if digits == "" {
		return fallback
	}
	number, _ := strconv.Atoi(digits) // An overflow gives the maximum, which no field allows.
	return number
}
