package config

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/span"
)

// finish derives what was not given and refuses what cannot be.
func (r *reader) finish() error {
	r.Dir = cmp.Or(r.Dir, r.Name+".etcd")
	finds := r.Discovery.URL != "" || len(r.Discovery.Endpoints) > 0 || r.Discovery.Domain != ""
	if r.InitialCluster == "" && !finds {
		all := lists.Map(r.AdvertisePeer.Strings(), func(u string) string { return r.Name + "=" + u })
		r.InitialCluster = strings.Join(all, ",")
	}
	if r.IsGiven("listen-client-urls") && !r.IsGiven("advertise-client-urls") && r.File == "" {
		return errors.New("cannot determine the client URLs to advertise: --advertise-client-urls is required when --listen-client-urls is set explicitly")
	}
	for name, on := range r.Gates {
		if on && name != "InitialCorruptCheck" && name != "SetMemberLocalAddr" {
			r.warn("the feature %s has no effect", name)
		}
	}
	if r.Gates["SetMemberLocalAddr"] && r.PeerSource() == nil {
		r.warn("the feature SetMemberLocalAddr has no effect: --initial-advertise-peer-urls has no IP address other than a loopback one")
	}
	var err error
	if r.Compaction, err = parseCompaction(r.CompactionMode, r.CompactionRetention); err != nil {
		return err
	}
	if err := r.checkBackup(); err != nil {
		return err
	}
	if err := r.checkURLs(); err != nil {
		return err
	}
	for _, contradiction := range r.contradictions() {
		if contradiction.found {
			return fmt.Errorf("cannot start: %s", contradiction.text)
		}
	}
	return nil
}

type contradiction struct {
	found bool
	text  string
}

func (r *reader) contradictions() []contradiction {
	d, oneOf := r.Discovery, func(value string, all ...string) bool { return slices.Contains(all, value) }
	sources := lists.Count([]bool{r.InitialCluster != "", d.URL != "", len(d.Endpoints) > 0, d.Domain != ""}, func(given bool) bool { return given })
	files := slices.DeleteFunc(slices.Clone(r.LogOutputs), func(o string) bool { return oneOf(o, "default", "stderr", "stdout", "systemd/journal") })
	return []contradiction{
		{r.Name == "", "--name must not be empty"},
		{sources > 1, "set only one of --initial-cluster, --discovery, --discovery-endpoints and --discovery-srv"},
		{(d.Token != "") != (len(d.Endpoints) > 0), "both --discovery-token and --discovery-endpoints must be set"},
		{!oneOf(r.ClusterState, "new", "existing"), "--initial-cluster-state must be 'new' or 'existing'"},
		{r.ValueCache < 0, "--value-cache-bytes must not be negative"},
		{r.CorruptCheck < 0, "--corrupt-check-time must not be negative"},
		{r.InitialRetention < 0, "--initial-compaction-retention must not be negative"},
		{r.Heartbeat == 0, "--heartbeat-interval must be greater than 0"},
		{r.Election < 5*r.Heartbeat, fmt.Sprintf("--election-timeout (%v) must be at least 5 times --heartbeat-interval (%v)", r.Election, r.Heartbeat)},
		{r.Election > 50*time.Second, "--election-timeout must not exceed 50000"},
		{r.Voters != 0 && r.Voters%2 == 0, "--voters must be odd: an even number tolerates no additional failure"},
		{r.SelfSignedYears == 0, "--self-signed-cert-validity must be greater than 0"},
		{r.BcryptCost < 4 || r.BcryptCost > 31, "--bcrypt-cost must be from 4 to 31"},
		{!oneOf(r.MinVersion, "", "TLS1.2", "TLS1.3"), "--tls-min-version must be TLS1.2 or TLS1.3"},
		{!oneOf(r.MaxVersion, "", "TLS1.2", "TLS1.3"), "--tls-max-version must be TLS1.2 or TLS1.3"},
		{r.MinVersion == "TLS1.3" && r.MaxVersion == "TLS1.2", "--tls-min-version is greater than --tls-max-version"},
		{r.MinVersion == "TLS1.3" && len(r.CipherSuites) > 0, "--cipher-suites applies to TLS 1.2, which --tls-min-version excludes"},
		{r.Gates["LeaseCheckpointPersist"] && !r.Gates["LeaseCheckpoint"], "the feature LeaseCheckpointPersist needs LeaseCheckpoint"},
		{!oneOf(r.Metrics, "basic", "extensive"), "--metrics must be 'basic' or 'extensive'"},
		{!oneOf(r.LogFormat, "json", "console"), "--log-format must be 'json' or 'console'"},
		{!oneOf(r.LogLevel, "debug", "info", "warn", "error", "panic", "fatal"), "--log-level must be debug, info, warn, error, panic or fatal"},
		{len(r.LogOutputs) > 1 && oneOf("default", r.LogOutputs...), "--log-outputs cannot combine 'default' with other outputs"},
		{r.LogRotation && len(files) != 1, "--log-outputs requires a single file path when --enable-log-rotation is set"},
	}
}

// parseCompaction reads a time, which is in hours without a unit, or a number of revisions.
func parseCompaction(mode, text string) (c Compaction, err error) {
	switch mode {
	case "revision":
		if c.Revisions, err = strconv.ParseInt(text, 10, 64); err != nil || c.Revisions < 0 {
			return c, fmt.Errorf("invalid retention %q: --auto-compaction-retention must be a number of revisions", text)
		}
	case "periodic":
		hours, err := strconv.ParseUint(text, 10, 16)
		c.Keep = time.Duration(hours) * time.Hour
		if err != nil {
			c.Keep, err = span.WithDays(text)
		}
		if err != nil || c.Keep < 0 {
			return c, fmt.Errorf("invalid retention %q: --auto-compaction-retention must be a duration, such as 5m or 7d", text)
		}
	default:
		return c, fmt.Errorf("invalid compaction mode %q: --auto-compaction-mode must be 'periodic' or 'revision'", mode)
	}
	return c, nil
}

func (r *reader) checkURLs() error {
	for _, list := range []struct {
		option string
		URLs
		listen bool
	}{
		{"listen-client-urls", r.ListenClient, true}, {"listen-client-http-urls", r.ListenHTTP, true},
		{"listen-peer-urls", r.ListenPeer, true}, {"listen-metrics-urls", r.ListenMetrics, true},
		{"advertise-client-urls", r.AdvertiseClient, false}, {"initial-advertise-peer-urls", r.AdvertisePeer, false},
	} {
		for _, u := range list.URLs {
			host := u.Hostname()
			switch {
			case u.Scheme == "unix" || u.Scheme == "unixs":
			case list.listen && host != "localhost" && net.ParseIP(host) == nil:
				return fmt.Errorf("cannot listen on %s: --%s takes IP addresses, not names: expected IP in URL for binding", u, list.option)
			case !list.listen && host == "":
				return fmt.Errorf("cannot advertise %s: --%s needs a host", u, list.option)
			}
		}
	}
	return nil
}
