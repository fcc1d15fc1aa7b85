package metrics

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestText(t *testing.T) {
	h := NewHistogram(time.Millisecond, 2)
	for _, ms := range []time.Duration{0, 1, 2, 3, 500} {
		h.Observe(ms * time.Millisecond)
	}
	var out strings.Builder
	w := NewWriter(&out)
	w.Gauge("open", "Open files.", 3)
	w.Begin("handled_total", "counter", "Requests.")
	w.Value("handled_total", 1e6, "method", "Put", "path", "a\"\\\n")
	w.Histogram("sync_seconds", "Time.", h)
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
	want := `# HELP open Open files.
# TYPE open gauge
open 3
# HELP handled_total Requests.
# TYPE handled_total counter
handled_total{method="Put",path="a\"\\\n"} 1e+06
# HELP sync_seconds Time.
# TYPE sync_seconds histogram
sync_seconds_bucket{le="0.001"} 2
sync_seconds_bucket{le="0.002"} 3
sync_seconds_bucket{le="+Inf"} 5
sync_seconds_sum 0.506
sync_seconds_count 5
`
	if out.String() != want {
		t.Errorf("wrote\n%s", out.String())
	}
}

// What the process and the runtime say can be read: a metric begins once, and what follows
// belongs to it.
func TestRuntime(t *testing.T) {
	var out strings.Builder
	w := NewWriter(&out)
	w.Process()
	w.Go()
	w.GoAll()
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
	seen, current := map[string]bool{}, ""
	value := regexp.MustCompile(`^([a-z0-9_]+)(\{[a-z]+="[^"]+"\})? (\S+)$`)
	for line := range strings.Lines(strings.TrimSpace(out.String())) {
		line = strings.TrimSuffix(line, "\n")
		if name, ok := strings.CutPrefix(line, "# TYPE "); ok {
			name, _, _ = strings.Cut(name, " ")
			if seen[name] {
				t.Errorf("%s begins twice", name)
			}
			seen[name], current = true, name
			continue
		}
		if strings.HasPrefix(line, "# HELP ") {
			continue
		}
		match := value.FindStringSubmatch(line)
		if match == nil || !strings.HasPrefix(match[1], current) {
			t.Fatalf("%q stands behind %s", line, current)
		}
		if _, err := strconv.ParseFloat(match[3], 64); err != nil {
			t.Errorf("%q: %v", line, err)
		}
	}
	for _, name := range []string{"process_resident_memory_bytes", "go_goroutines", "go_gc_heap_allocs_bytes_total", "go_sched_latencies_seconds"} {
		if !seen[name] {
			t.Errorf("%s is missing", name)
		}
	}
}

func BenchmarkObserve(b *testing.B) {
	h := NewHistogram(time.Millisecond, 14)
	for b.Loop() {
		h.Observe(3 * time.Millisecond)
	}
}
