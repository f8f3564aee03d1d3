package dev.leasehold;

import java.time.Duration;
import java.time.LocalDate;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The fake's validation of cron expressions. */
final class FakeCron {
    private static final Map<String, String> ALIASES = Map.of(
            "@yearly", "0 0 1 1 *", "@annually", "0 0 1 1 *", "@monthly", "0 0 1 * *", "@weekly", "0 0 * * 0",
            "@daily", "0 0 * * *", "@midnight", "0 0 * * *", "@hourly", "0 * * * *");
    private static final String MONTHS = "jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec";
    private static final String WEEKDAYS = "sun|mon|tue|wed|thu|fri|sat";
    private static final Pattern RANGE = Pattern.compile("(?:[*?]|(\\d{1,9})(?:-(\\d{1,9}))?)(?:/(\\d{1,9}))?");
    private static final long[] UNIT_SECONDS = {1, 60, 3_600, 86_400};
    private static final int SAMPLED_DAYS = 20;

    private FakeCron() {}

    /**
     * Returns the time between the closest ticks, ignoring time zones and the shift by {@code W}.
     *
     * @throws IllegalArgumentException if the sidecar would reject the expression
     */
    static Duration shortestGap(String expression) {
        String text = expression.strip().toLowerCase(Locale.ROOT);
        text = ALIASES.getOrDefault(text, text);
        String[] fields = text.split("\\s+");
        boolean hasSeconds = fields.length == 6 && !(fields[2] + fields[4]).contains("?");
        require(fields.length == 5 || hasSeconds, "give 5 fields, or 6 with a second first");
        if (!hasSeconds) fields = ("0 " + text).split("\\s+");
        List<List<Integer>> levels = List.of(
                values(fields[0], 0, 59, 60), values(fields[1], 0, 59, 60), values(fields[2], 0, 23, 24),
                days(fields[3], fields[4], fields[5]));
        require(!levels.get(3).isEmpty(), "its moment never comes");
        String ambiguity = FakeAmbiguities.ofDays(fields[3], fields[5], hasSeconds);
        require(ambiguity == null, ambiguity);
        long gap = Integer.MAX_VALUE;
        long span = 0; // From the first to the last tick within one unit of a level.
        for (int level = 0; level < levels.size(); level++) {
            List<Integer> values = levels.get(level);
            for (int i = 1; i < values.size(); i++) {
                gap = Math.min(gap, (values.get(i) - values.get(i - 1)) * UNIT_SECONDS[level] - span);
            }
            span += (values.get(values.size() - 1) - values.get(0)) * UNIT_SECONDS[level];
        }
        return Duration.ofSeconds(gap);
    }

    /** Returns the first days with ticks within the calendar's cycle of 28 years. */
    private static List<Integer> days(String day, String month, String weekday) {
        List<Integer> months = values(numbered(month, MONTHS, 1), 1, 12, 12);
        boolean needsBoth = day.matches("[*?]") || weekday.matches("[*?]|\\+.*");
        return LocalDate.EPOCH.datesUntil(LocalDate.EPOCH.plusYears(28))
                .filter(date -> months.contains(date.getMonthValue()))
                .filter(needsBoth ? byDay(day).and(byWeekday(weekday)) : byDay(day).or(byWeekday(weekday)))
                .limit(SAMPLED_DAYS)
                .map(date -> (int) date.toEpochDay())
                .toList();
    }

    private static Predicate<LocalDate> byDay(String field) {
        List<String> parts = List.of(field.replaceAll("w\\b", "").split(",", -1));
        Set<Integer> days = new HashSet<>();
        parts.stream().filter(part -> !part.equals("l")).forEach(part -> days.addAll(values(part, 1, 31, 31)));
        return date -> days.contains(date.getDayOfMonth())
                || parts.contains("l") && date.getDayOfMonth() == date.lengthOfMonth();
    }

    private static Predicate<LocalDate> byWeekday(String field) {
        require(!field.matches("\\+\\w+/.*"), "a step after + needs a range, such as +1-5/2");
        Set<String> weekdays = new HashSet<>(); // Such as "1" for all Mondays, "1#2" for the second, "1l" for the last.
        String text = numberedWeekdays(field.replaceFirst("^\\+", ""));
        for (String part : text.replace("#l", "l").split(",", -1)) {
            String range = part.replaceFirst("(#[1-5]|l)$", "").replaceFirst("^7-(?!7)", "0-");
            values(range, 0, 7, 7).forEach(value -> weekdays.add(value % 7 + part.substring(range.length())));
        }
        return date -> {
            String key = String.valueOf(date.getDayOfWeek().getValue() % 7);
            return weekdays.contains(key)
                    || weekdays.contains(key + "#" + (date.getDayOfMonth() + 6) / 7)
                    || weekdays.contains(key + "l") && date.getDayOfMonth() + 7 > date.lengthOfMonth();
        };
    }

    static String numberedWeekdays(String field) {
        return numbered(field.replace("-sun", "-7"), WEEKDAYS, 0);
    }

    private static String numbered(String field, String names, int first) {
        List<String> all = List.of(names.split("\\|"));
        return Pattern.compile(names).matcher(field).replaceAll(name -> String.valueOf(all.indexOf(name.group()) + first));
    }

    /** Returns the values of a field in ascending order. */
    private static List<Integer> values(String field, int low, int high, int maxStep) {
        Set<Integer> values = new TreeSet<>();
        for (String part : field.split(",", -1)) {
            Matcher range = RANGE.matcher(part);
            require(range.matches(), "'" + part + "' is not a value, a range or a step");
            int first = numberOr(range.group(1), low);
            int last = part.equals(range.group(1)) ? first : numberOr(range.group(2), high);
            int step = numberOr(range.group(3), 1);
            require(low <= first && first <= last && last <= high, part + " must ascend from " + low + " to " + high);
            require(step >= 1 && step <= maxStep, "the step of " + part + " must be from 1 to " + maxStep);
            for (int value = first; value <= last; value += step) values.add(value);
        }
        return List.copyOf(values);
    }

    private static int numberOr(String digits, int fallback) {
        return digits == null ? fallback : Integer.parseInt(digits);
    }

    private static void require(boolean condition, String problem) {
        if (!condition) throw new IllegalArgumentException("cron is invalid: " + problem);
    }
}
