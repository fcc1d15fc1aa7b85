package metrics

import (
	"math"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"time"
)

// Go writes what the runtime knows, with the names that Prometheus's own Go library has made
// usual. It stops the program for some 10 microseconds.
func (w *Writer) Go() {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	w.Begin("go_info", "gauge", "Information about the Go environment.")
	w.Value("go_info", 1, "version", runtime.Version())
	for _, one := range []struct {
		name  string
		value float64
	}{
		{"go_goroutines", float64(runtime.NumGoroutine())},
		{"go_memstats_alloc_bytes", float64(m.Alloc)},
		{"go_memstats_buck_hash_sys_bytes", float64(m.BuckHashSys)},
		{"go_memstats_gc_sys_bytes", float64(m.GCSys)},
		{"go_memstats_heap_alloc_bytes", float64(m.HeapAlloc)},
		{"go_memstats_heap_idle_bytes", float64(m.HeapIdle)},
		{"go_memstats_heap_inuse_bytes", float64(m.HeapInuse)},
		{"go_memstats_heap_objects", float64(m.HeapObjects)},
		{"go_memstats_heap_released_bytes", float64(m.HeapReleased)},
		{"go_memstats_heap_sys_bytes", float64(m.HeapSys)},
		{"go_memstats_last_gc_time_seconds", float64(m.LastGC) / 1e9},
		{"go_memstats_mcache_inuse_bytes", float64(m.MCacheInuse)},
		{"go_memstats_mcache_sys_bytes", float64(m.MCacheSys)},
		{"go_memstats_mspan_inuse_bytes", float64(m.MSpanInuse)},
		{"go_memstats_mspan_sys_bytes", float64(m.MSpanSys)},
		{"go_memstats_next_gc_bytes", float64(m.NextGC)},
		{"go_memstats_other_sys_bytes", float64(m.OtherSys)},
		{"go_memstats_stack_inuse_bytes", float64(m.StackInuse)},
		{"go_memstats_stack_sys_bytes", float64(m.StackSys)},
		{"go_memstats_sys_bytes", float64(m.Sys)},
	} {
		w.Gauge(one.name, "See runtime.MemStats and runtime/metrics.", one.value)
	}
	w.Counter("go_memstats_alloc_bytes_total", "Total number of bytes allocated, even if freed.", float64(m.TotalAlloc))
	w.Counter("go_memstats_mallocs_total", "Total number of heap objects allocated.", float64(m.Mallocs))
	w.Counter("go_memstats_frees_total", "Total number of heap objects freed.", float64(m.Frees))
	w.described(basic)
	w.pauses()
}

func (w *Writer) pauses() {
	gc := debug.GCStats{PauseQuantiles: make([]time.Duration, 5)}
	debug.ReadGCStats(&gc)
	w.Begin("go_gc_duration_seconds", "summary", "Pauses of the program for garbage collection.")
	for i, quantile := range []string{"0", "0.25", "0.5", "0.75", "1"} {
		w.Value("go_gc_duration_seconds", gc.PauseQuantiles[i].Seconds(), "quantile", quantile)
	}
	w.Value("go_gc_duration_seconds_sum", gc.PauseTotal.Seconds())
	w.Value("go_gc_duration_seconds_count", float64(gc.NumGC))
}

// basic are those of runtime/metrics that Go writes; GoAll writes the others.
func basic(name string) bool {
	return name == "/gc/gogc:percent" || name == "/gc/gomemlimit:bytes" || name == "/sched/gomaxprocs:threads"
}

// GoAll writes what else there is in runtime/metrics.
func (w *Writer) GoAll() {
	w.described(func(name string) bool { return !basic(name) && !strings.HasPrefix(name, "/godebug/") })
}

// described writes from runtime/metrics: /gc/heap/allocs:bytes is go_gc_heap_allocs_bytes_total.
func (w *Writer) described(want func(name string) bool) {
	for _, d := range metrics.All() {
		if !want(d.Name) {
			continue
		}
		samples := []metrics.Sample{{Name: d.Name}}
		metrics.Read(samples)
		name, kind := "go"+strings.NewReplacer("/", "_", "-", "_", ":", "_").Replace(d.Name), "gauge"
		if d.Cumulative && d.Kind != metrics.KindFloat64Histogram {
			name, kind = name+"_total", "counter"
		}
		switch value := samples[0].Value; d.Kind {
		case metrics.KindUint64:
			w.Begin(name, kind, d.Description)
			w.Value(name, float64(value.Uint64()))
		case metrics.KindFloat64:
			w.Begin(name, kind, d.Description)
			w.Value(name, value.Float64())
		case metrics.KindFloat64Histogram:
			w.Begin(name, "histogram", d.Description)
			w.floats(name, value.Float64Histogram())
		}
	}
}

// floats writes a histogram of the runtime, which has hundreds of buckets, with about ten.
func (w *Writer) floats(name string, h *metrics.Float64Histogram) {
	count, written := uint64(0), 0.0
	for i, n := range h.Counts {
		count += n
		if bound := h.Buckets[i+1]; bound >= 10*written && bound > 0 && !math.IsInf(bound, 0) {
			w.Value(name+"_bucket", float64(count), "le", number(bound))
			written = bound
		}
	}
	w.Value(name+"_bucket", float64(count), "le", "+Inf")
	w.Value(name+"_sum", math.NaN()) // the runtime does not know it
	w.Value(name+"_count", float64(count))
}
