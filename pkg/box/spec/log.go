package spec

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/go-units"
	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/box/internal/logdriver"
)

// LogInfo is what the template of the log option "tag" can use. The names are Docker's.
type LogInfo struct {
	ID, FullID, Name                            string
	ImageID, ImageFullID, ImageName, DaemonName string
}

// logOptions returns the names of a driver's options.
func logOptions(driver string) []string {
	names := "max-size max-file compress mode max-buffer-size tag labels labels-regex env env-regex"
	const cache = " cache-max-size cache-max-file cache-compress cache-disabled"
	switch driver {
	case "journald":
		names += cache
	case "syslog":
		names += cache + ` syslog-address syslog-facility syslog-format
			syslog-tls-ca-cert syslog-tls-cert syslog-tls-key syslog-tls-skip-verify`
	case "fluentd":
		names += cache + ` fluentd-address fluentd-async fluentd-async-connect fluentd-async-reconnect-interval fluentd-buffer-limit
			fluentd-max-retries fluentd-request-ack fluentd-retry-wait fluentd-sub-second-precision`
	}
	return strings.Fields(names)
}

// whyIgnored says why a valid option has no effect, or "".
func whyIgnored(c container.LogConfig, name string) string {
	on := func(name string) bool { on, _ := strconv.ParseBool(c.Config[name]); return on }
	if c.Type == "none" {
		return "the log driver is none"
	}
	switch name {
	case "compress", "cache-compress":
		if on(name) {
			return "rotated logs are not compressed"
		}
	case "cache-disabled":
		if on(name) {
			return "the local copy is always written; limit it with cache-max-size"
		}
	case "max-buffer-size":
		if LogBuffer(c) == 0 {
			return "it needs mode=non-blocking"
		}
	case "fluentd-buffer-limit":
		if !on("fluentd-async") && !on("fluentd-async-connect") {
			return "it needs fluentd-async"
		}
	}
	return ""
}

func checkLogOptions(c container.LogConfig) error {
	if c.Type == "none" {
		return nil
	}
	known := logOptions(c.Type)
	for name, value := range c.Config {
		if !slices.Contains(known, name) {
			return invalid("unknown log opt '%s' for %s log driver", name, cmp.Or(c.Type, "json-file"))
		}
		if want := wantedLogValue(name, value); want != "" {
			return invalid("invalid log opt %s=%q: use %s", name, value, want)
		}
	}
	if err := logdriver.Check(c.Type, c.Config); err != nil {
		return invalid("%v", err)
	}
	return checkTag(c)
}

// wantedLogValue describes the valid values of an option if this is none of them.
func wantedLogValue(name, value string) string {
	switch name {
	case "mode":
		if !slices.Contains([]string{"", "blocking", "non-blocking"}, value) {
			return "blocking or non-blocking"
		}
	case "max-buffer-size", "cache-max-size":
		if size, err := units.RAMInBytes(value); err != nil || size <= 0 {
			return "a size like 10m"
		}
	case "cache-max-file":
		if n, err := strconv.Atoi(value); err != nil || n < 1 {
			return "1 or more"
		}
	case "compress", "cache-compress", "cache-disabled":
		if _, err := strconv.ParseBool(value); err != nil {
			return "true or false"
		}
	case "labels-regex", "env-regex":
		if _, err := regexp.Compile(value); err != nil {
			return "a regular expression"
		}
	}
	return ""
}

// IgnoredLogOptions returns a warning for each valid option that has no effect.
func IgnoredLogOptions(c container.LogConfig) (warnings []string) {
	for _, name := range slices.Sorted(maps.Keys(c.Config)) {
		if why := whyIgnored(c, name); why != "" {
			warnings = append(warnings, fmt.Sprintf("the log option %s is ignored: %s", name, why))
		}
	}
	return warnings
}
