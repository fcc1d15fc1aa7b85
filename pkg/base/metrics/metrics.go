// Package metrics measures what a daemon does and writes it as Prometheus reads it (text
// format 0.0.4). Counters are numbers that their owners keep, such as an atomic.Uint64; there
// is no registry: whoever is asked for the metrics writes them, in the order it wants.
package metrics

import (
	"bufio"
	"io"
	"math"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// A Histogram counts durations by size. Observing one costs two atomic additions.
type Histogram struct {
	first   time.Duration // upper bound of the first bucket; each next one is twice as large
	buckets []atomic.Uint64
	sum     atomic.Int64 // nanoseconds, which would overflow at 292 years,
	seconds atomic.Int64 // so whole seconds are kept apart
}

// NewHistogram returns one with n buckets, from first upwards, and one for what is longer.
func NewHistogram(first time.Duration, n int) *Histogram {
	return &Histogram{first: first, buckets: make([]atomic.Uint64, n+1)}
}

// Observe counts a duration.
func (h *Histogram) Observe(d time.Duration) {
	i := 0
	for bound := h.first; d > bound && i < len(h.buckets)-1; bound *= 2 {
		i++
	}
	h.buckets[i].Add(1)
	h.sum.Add(int64(d % time.Second))
	if d >= time.Second {
		h.seconds.Add(int64(d / time.Second))
	}
}

// Since counts the time since start. Use it with defer.
func (h *Histogram) Since(start time.Time) { h.Observe(time.Since(start)) }

// A Writer writes metrics.
type Writer struct{ out *bufio.Writer }

// NewWriter returns one for out. Flush it at the end.
func NewWriter(out io.Writer) *Writer { return &Writer{bufio.NewWriter(out)} }

// Flush writes what is left.
func (w *Writer) Flush() error { return w.out.Flush() }

// Begin starts a metric of a kind: counter, gauge or histogram. Its values follow.
func (w *Writer) Begin(name, kind, help string) {
	w.out.WriteString("# HELP " + name + " " + help + "\n# TYPE " + name + " " + kind + "\n")
}

// Value writes one value. Labels are pairs of a name and a value.
func (w *Writer) Value(name string, value float64, labels ...string) {
	w.out.WriteString(name)
	separator := byte('{')
	for i := 0; i+1 < len(labels); i += 2 {
		w.out.WriteByte(separator)
		w.out.WriteString(labels[i] + `="` + escape(labels[i+1]) + `"`)
		separator = ','
	}
	if len(labels) > 0 {
		w.out.WriteByte('}')
	}
	w.out.WriteByte(' ')
	w.out.WriteString(number(value))
	w.out.WriteByte('\n')
}

func escape(value string) string {
	value = strings.ToValidUTF8(value, "\uFFFD") // or Prometheus rejects the whole page
	if !strings.ContainsAny(value, "\\\"\n") {
		return value
	}
	return strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`).Replace(value)
}

func number(value float64) string {
	if math.IsInf(value, 1) {
		return "+Inf"
	}
	return strconv.FormatFloat(value, 'g', -1, 64)
}

// Counter writes a whole metric with one value.
func (w *Writer) Counter(name, help string, value float64) {
	w.Begin(name, "counter", help)
	w.Value(name, value)
}

// Gauge is Counter for values that also fall.
func (w *Writer) Gauge(name, help string, value float64) {
	w.Begin(name, "gauge", help)
	w.Value(name, value)
}

// Histogram writes a whole metric, in seconds. A nil one has seen nothing.
func (w *Writer) Histogram(name, help string, h *Histogram) {
	w.Begin(name, "histogram", help)
	w.HistogramValues(name, h)
}

// HistogramValues writes those of one histogram of a metric that has several.
func (w *Writer) HistogramValues(name string, h *Histogram, labels ...string) {
	w.scaled(name, h, 1, labels)
}

// Milliseconds is Histogram in that unit.
func (w *Writer) Milliseconds(name, help string, h *Histogram) {
	w.Begin(name, "histogram", help)
	w.scaled(name, h, 1000, nil)
}

func (w *Writer) scaled(name string, h *Histogram, perSecond float64, labels []string) {
	if h == nil {
		h = NewHistogram(time.Millisecond, 0)
	}
	count, bound := uint64(0), h.first
	for i := range h.buckets {
		count += h.buckets[i].Load()
		le := bound.Seconds() * perSecond
		if i == len(h.buckets)-1 {
			le = math.Inf(1)
		}
		w.Value(name+"_bucket", float64(count), append(labels[:len(labels):len(labels)], "le", number(le))...)
		bound *= 2
	}
	w.Value(name+"_sum", (float64(h.seconds.Load())+time.Duration(h.sum.Load()).Seconds())*perSecond, labels...)
	w.Value(name+"_count", float64(count), labels...)
}
