package agent

import (
	"fmt"
	"net"
	"net/http"
	"time"

	"golang.org/x/net/netutil"

	"github.com/corebox-os/corebox/pkg/base/metrics"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/mirror"
	"github.com/corebox-os/corebox/pkg/update/internal/plan"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

func (b *board) metrics(w http.ResponseWriter, _ *http.Request) {
	s, _, _ := b.read()
	w.Header().Set("Content-Type", "text/plain; version=0.0.4")
	m := metrics.NewWriter(w)
	m.Begin("corebox_update_info", "gauge", "The running version and the updater's state.")
	m.Value("corebox_update_info", 1, "version", s.Running.Version, "slot", s.Running.Name, "channel", s.Channel, "state", string(s.State))
	m.Gauge("corebox_update_available", "Whether a release is waiting for this node.", flag(s.Available != ""))
	m.Gauge("corebox_update_error", "Whether the status shows an error.", flag(s.Error != ""))
	m.Gauge("corebox_update_rejected_versions", "Newer versions that this node does not retry.", float64(len(s.Rejected)))
	m.Gauge("corebox_update_last_check_timestamp_seconds", "When a check last succeeded; 0 if none has.", float64(max(0, s.LastCheck.Unix())))
	m.Counter("corebox_update_failures_total", "Checks and other steps that failed.", float64(b.failures.Load()))
	if u := s.Update; u != nil {
		m.Gauge("corebox_update_payload_bytes", "Size of the payload in progress.", float64(u.Total))
		m.Gauge("corebox_update_applied_bytes", "Bytes of that payload that are applied.", float64(u.Done))
	}
	if mirror.Local.Active() {
		m.Gauge("corebox_boot_mirror_degraded", "Whether a disk of the mirrored boot disk is missing or behind.", flag(mirror.Local.Status().Problem() != nil))
	}
	b.readGauges().write(m, time.Now())
	m.Process()
	_ = m.Flush() // the client has gone
}

func (g gauges) write(m *metrics.Writer, now time.Time) {
	m.Gauge("corebox_update_automatic", "Whether the node checks for updates by itself.", flag(g.automatic))
	if !g.released.IsZero() {
		m.Gauge("corebox_update_release_timestamp_seconds", "When the running version was first offered.", float64(g.released.Unix()))
	}
	m.Gauge("corebox_update_vulnerabilities", "Vulnerabilities that the publisher has found in the running version.", float64(len(g.vulnerabilities)))
	var pending time.Duration
	if !g.waits.started.IsZero() {
		pending = now.Sub(g.waits.started)
	}
	m.Gauge("corebox_update_pending_seconds", "Time since the update in progress began; 0 without one.", pending.Seconds())
	m.Begin("corebox_update_waiting_seconds", "gauge", "Time that the update in progress has spent waiting, since updated started.")
	for _, cause := range plan.Causes() {
		m.Value("corebox_update_waiting_seconds", g.waits.total(cause, now).Seconds(), "reason", string(cause))
	}
	if !g.lock.Since.IsZero() {
		m.Begin("corebox_update_lock_age_seconds", "gauge", "Age of the reboot lock that this node holds, or of the oldest that it waits for.")
		m.Value("corebox_update_lock_age_seconds", now.Sub(g.lock.Since).Seconds(), "holder", printable(g.lock.Name))
	}
}

// releaseTime returns when a version was first offered on any channel, or the zero value. For one
// that the repository does not know, it is the time of the next, which the version is older than.
func releaseTime(m manifest.Manifest, version string) (first time.Time) {
	consider := func(other string, offered time.Time) {
		isEarlier := first.IsZero() || offered.Before(first)
		if isEarlier && !offered.IsZero() && esp.CompareVersions(other, version) >= 0 {
			first = offered
		}
	}
	for _, r := range m.Releases {
		consider(r.Image.Version, r.FirstOffered())
	}
	for _, p := range m.Pruned {
		if p.Version == version {
			consider(p.Version, p.Offered)
		}
	}
	return first
}

func flag(set bool) float64 {
	if set {
		return 1
	}
	return 0
}

// An exporter serves the metrics on the TCP address of the current configuration.
type exporter struct {
	address string
	close   func()
	err     error
}

func (e *exporter) listen(address string, handler http.HandlerFunc) {
	if address == e.address && e.err == nil {
		return
	}
	e.stop()
	*e = exporter{address: address}
	if address == "" {
		return
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		e.err = fmt.Errorf("cannot serve METRICS_LISTEN: %w", err)
		return
	}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", handler)
	e.close = start(&http.Server{Handler: mux}, netutil.LimitListener(listener, 16))
}

func (e *exporter) stop() {
	if e.close != nil {
		e.close()
	}
}
