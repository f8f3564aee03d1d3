// Command prometheus evaluates alert rules and queries with Prometheus' own engine, on what was scraped. It reads one
// JSON object on stdin and prints one on stdout. Only rules.AlertingRule is rebuilt here, as its package needs the
// clients of three clouds.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math"
	"net/url"
	"os"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/rulefmt"
	"github.com/prometheus/prometheus/model/textparse"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/template"
)

type input struct {
	// A rule file.
	Rules   string   `json:"rules"`
	Queries []string `json:"queries"`
	// In the order of time. The evaluation begins with the first one and ends with the last one.
	Scrapes     []scrape `json:"scrapes"`
	HonorLabels bool     `json:"honorLabels"`
}

type scrape struct {
	// Milliseconds since 1970.
	At     int64             `json:"at"`
	Target map[string]string `json:"target"`
	// Empty if the target did not answer.
	Text string `json:"text"`
}

type output struct {
	Alerts []alert `json:"alerts"`
	// For each query, the labels of the series that it returned at any time.
	Queries [][]map[string]string `json:"queries"`
}

// The time in which an alert fired.
type alert struct {
	Name        string            `json:"name"`
	Labels      map[string]string `json:"labels"`
	Annotations map[string]string `json:"annotations"`
	From        int64             `json:"from"`
	// The last evaluation at which it fired.
	Until int64 `json:"until"`
}

// Prometheus' default is a minute. This shows more exactly when an alert fires.
const step = 15 * time.Second

func main() {
	if err := run(os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(stdin io.Reader, stdout io.Writer) error {
	var in input
	if err := json.NewDecoder(stdin).Decode(&in); err != nil {
		return err
	}
	if len(in.Scrapes) == 0 {
		return errors.New("no scrapes")
	}
	promQL := parser.NewParser(parser.Options{})
	groups, errs := rulefmt.Parse([]byte(in.Rules), false, model.UTF8Validation, promQL, slog.Default())
	if len(errs) > 0 {
		return errors.Join(errs...)
	}
	stored, err := store(in.Scrapes, in.HonorLabels)
	if err != nil {
		return err
	}
	e := evaluation{
		engine: promql.NewEngine(promql.EngineOpts{
			MaxSamples:       50_000_000,
			Timeout:          time.Minute,
			EnableAtModifier: true,
			Parser:           promQL,
		}),
		stored: stored,
		start:  time.UnixMilli(in.Scrapes[0].At),
		end:    time.UnixMilli(in.Scrapes[len(in.Scrapes)-1].At),
	}
	out := output{Alerts: []alert{}, Queries: [][]map[string]string{}}
	for _, group := range groups.Groups {
		for _, rule := range group.Rules {
			alerts, err := e.alerts(rule)
			if err != nil {
				return fmt.Errorf("%s: %w", rule.Alert, err)
			}
			out.Alerts = append(out.Alerts, alerts...)
		}
	}
	for _, query := range in.Queries {
		found, err := e.query(query)
		if err != nil {
			return fmt.Errorf("%s: %w", query, err)
		}
		series := []map[string]string{}
		for _, one := range found {
			series = append(series, one.Metric.Map())
		}
		out.Queries = append(out.Queries, series)
	}
	return json.NewEncoder(stdout).Encode(out)
}

// Does what Prometheus does with a scrape: adds the labels of the target, and marks series as stale that are gone.
func store(scrapes []scrape, honorLabels bool) (storage.Queryable, error) {
	all := map[string]*promql.Series{}
	present := map[string]map[string]bool{}
	add := func(metric labels.Labels, at int64, v float64) string {
		key := metric.String()
		if all[key] == nil {
			all[key] = &promql.Series{Metric: metric}
		}
		all[key].Floats = append(all[key].Floats, promql.FPoint{T: at, F: v})
		return key
	}
	for _, one := range scrapes {
		target := labels.FromMap(one.Target).String()
		before := present[target]
		present[target] = map[string]bool{}
		read := textparse.NewPromParser([]byte(one.Text), labels.NewSymbolTable(), false)
		for {
			entry, err := read.Next()
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				return nil, err
			}
			if entry != textparse.EntrySeries {
				continue
			}
			var metric labels.Labels
			read.Labels(&metric)
			_, _, v := read.Series()
			key := add(withTarget(metric, one.Target, honorLabels), one.At, v)
			present[target][key] = true
			delete(before, key)
		}
		for key := range before {
			add(all[key].Metric, one.At, math.Float64frombits(value.StaleNaN))
		}
	}
	return &storage.MockQueryable{MockQuerier: &storage.MockQuerier{
		SelectMockFunction: func(_ bool, _ *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
			set := &seriesSet{SeriesSet: storage.EmptySeriesSet(), at: -1}
			for _, series := range all {
				if matches(series.Metric, matchers) {
					set.series = append(set.series, *series)
				}
			}
			return set
		},
	}}, nil
}

func withTarget(metric labels.Labels, target map[string]string, honorLabels bool) labels.Labels {
	merged := metric.Map()
	if honorLabels {
		for name, v := range target {
			if _, taken := merged[name]; !taken {
				merged[name] = v
			}
		}
		return labels.FromMap(merged)
	}
	for name := range target {
		if own, taken := merged[name]; taken {
			merged["exported_"+name] = own
		}
	}
	maps.Copy(merged, target)
	return labels.FromMap(merged)
}

type seriesSet struct {
	storage.SeriesSet
	series []promql.Series
	at     int
}

func (s *seriesSet) Next() bool         { s.at++; return s.at < len(s.series) }
func (s *seriesSet) At() storage.Series { return promql.NewStorageSeries(s.series[s.at]) }

func matches(metric labels.Labels, matchers []*labels.Matcher) bool {
	for _, matcher := range matchers {
		if !matcher.Matches(metric.Get(matcher.Name)) {
			return false
		}
	}
	return true
}

type evaluation struct {
	engine     *promql.Engine
	stored     storage.Queryable
	start, end time.Time
}

func (e evaluation) query(text string) (promql.Matrix, error) {
	ctx := context.Background()
	query, err := e.engine.NewRangeQuery(ctx, e.stored, nil, text, e.start, e.end, step)
	if err != nil {
		return nil, err
	}
	return query.Exec(ctx).Matrix()
}

// An alert fires once its expression has returned the same series at every evaluation for the time that it names.
func (e evaluation) alerts(rule rulefmt.Rule) ([]alert, error) {
	found, err := e.query(rule.Expr)
	if err != nil {
		return nil, err
	}
	alerts := []alert{}
	for _, series := range found {
		var since, last int64
		var firing *alert
		for _, point := range series.Floats {
			if point.T-last > step.Milliseconds() {
				since, firing = point.T, nil
			}
			last = point.T
			if time.Duration(point.T-since)*time.Millisecond < time.Duration(rule.For) {
				continue
			}
			if firing == nil {
				fired, err := fire(rule, series.Metric, point)
				if err != nil {
					return nil, err
				}
				alerts = append(alerts, fired)
				firing = &alerts[len(alerts)-1]
			}
			firing.Until = point.T
		}
	}
	return alerts, nil
}

func fire(rule rulefmt.Rule, metric labels.Labels, point promql.FPoint) (alert, error) {
	sample := promql.Sample{T: point.T, F: point.F, Metric: metric}
	data := template.AlertTemplateData(metric.Map(), nil, "", sample)
	expand := func(texts, into map[string]string) error {
		for name, text := range texts {
			text = "{{$labels := .Labels}}{{$value := .Value}}" + text
			at := model.Time(point.T)
			expanded, err := template.NewTemplateExpander(
				context.Background(), text, rule.Alert, data, at, nil, &url.URL{}, nil).Expand()
			if err != nil {
				return err
			}
			into[name] = expanded
		}
		return nil
	}
	fired := alert{Name: rule.Alert, Labels: metric.Map(), Annotations: map[string]string{}, From: point.T}
	delete(fired.Labels, model.MetricNameLabel)
	return fired, errors.Join(expand(rule.Labels, fired.Labels), expand(rule.Annotations, fired.Annotations))
}
