package dev.leasehold;

import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Valid schedules that the sidecar rejects, because they mean other times in another scheduler. */
final class FakeAmbiguities {
    private static final Pattern NOT_IN_KUBERNETES = Pattern.compile("[l#+]|(?<!/)7");
    private static final Pattern KUBERNETES_WILDCARD = Pattern.compile("(^|,)[*?](/1)?(,|$)");
    private static final Pattern OPEN_STEP = Pattern.compile("(\\d{1,9})/(\\d{1,9})");

    private FakeAmbiguities() {}

    /** Returns what is ambiguous about these fields in lower case, or null. */
    static String ofDays(String day, String weekday, boolean hasSeconds) {
        if (!hasSeconds) {
            if (!differsInKubernetes(day, weekday)) return null;
            return "it may run on other days than in a Kubernetes CronJob: write the days without a step";
        }
        if (day.equals("?") && weekday.matches("[1-7].*")) {
            return "1 is Monday here, and Sunday in Quartz: write names, such as MON";
        }
        if (!day.matches("[*?]|1/1") && !weekday.matches("[*?]|1/1|\\+.*")) {
            return "it has a day of the month and a day of the week, of which Spring requires both, and cron only one:"
                    + " for both, write +" + weekday;
        }
        if (!weekday.matches("\\+?(\\*|sun|sun-7)/[2-7].*")) return null;
        return "it counts days of the week from Sunday, and Spring from Monday: write names, such as MON,WED,FRI";
    }

    /** Names such as CET often stand for another zone than their author means. */
    static boolean isAbbreviation(String timeZone) {
        return timeZone.matches("(?i)(?!UTC|GMT)[A-Z]{3}");
    }

    private static boolean differsInKubernetes(String day, String weekday) {
        if (day.matches(".*[lw].*") || NOT_IN_KUBERNETES.matcher(weekday).find()) return false;
        // If one field is a wildcard, only the other one counts. The schedulers disagree on which steps are wildcards.
        if (overrides(day, weekday) || overrides(weekday, day) || day.equals("1/1") && !isWildcard(weekday)) return true;
        // A step such as 1/2 ends on Saturday in Kubernetes. Here it can reach 7, which is Sunday.
        for (String part : FakeCron.numberedWeekdays(weekday).split(",")) {
            Matcher match = OPEN_STEP.matcher(part);
            if (!match.matches()) continue;
            int first = Integer.parseInt(match.group(1));
            int step = Integer.parseInt(match.group(2));
            if (first > 0 && step > 0 && (7 - first) % step == 0) return true;
        }
        return false;
    }

    private static boolean overrides(String field, String other) {
        return isWildcard(field) && field.contains("/") && !isWildcard(other);
    }

    private static boolean isWildcard(String field) {
        return KUBERNETES_WILDCARD.matcher(field).find();
    }
}
