package config

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"net"
	"net/url"
	slashpath "path"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// parse applies the lines of one file. An empty value restores the default.
func (c *Config) parse(file, text string) error {
	if len(text) > maxFile {
		return fmt.Errorf("%s: larger than %d KiB", file, maxFile>>10)
	}
	if strings.ContainsRune(text, 0) {
		return fmt.Errorf("%s: not UTF-8 text", file)
	}
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(strings.TrimPrefix(text, "\ufeff"))
	keys := c.keys()
	var errs []error
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' || line[0] == ';' {
			continue
		}
		if err := assign(keys, line); err != nil {
			errs = append(errs, fmt.Errorf("%s:%d: %w", file, i+1, err))
		}
	}
	return errors.Join(errs...)
}

type setter func(value string) error

func assign(keys map[string]setter, line string) error {
	key, value, ok := strings.Cut(strings.TrimPrefix(line, "export "), "=")
	if !ok {
		return errors.New("expected KEY=value")
	}
	key = strings.TrimSpace(key)
	set, ok := keys[key]
	if !ok {
		return fmt.Errorf("unknown key %q; %s", key, hint(keys, key))
	}
	value, err := unquote(strings.TrimSpace(value))
	if err == nil {
		err = set(value)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", key, err)
	}
	return nil
}

// hint knows the keys of CoreOS and Flatcar.
func hint(keys map[string]setter, key string) string {
	switch {
	case key == "GROUP":
		return "use CHANNEL, or OMAHA_GROUP"
	case key == "MACHINE_ALIAS":
		return "use OMAHA_ALIAS"
	case key == "SERVER":
		return "use REPOSITORY, and OMAHA_URL for an Omaha server"
	case strings.Contains(key, "REBOOT_WINDOW"):
		return `use REBOOT_WINDOW, as in "Thu 23:00 1h30m"`
	case strings.HasPrefix(key, "LOCKSMITHD_"):
		return "the reboot lock takes LOCK_GROUP and KV_ENDPOINTS"
	}
	return "the keys are " + strings.Join(slices.Sorted(maps.Keys(keys)), ", ")
}

// unquote removes quotes and a trailing comment.
func unquote(value string) (string, error) {
	quoted := strings.HasPrefix(value, `"`) || strings.HasPrefix(value, "'")
	if !quoted {
		value, _, _ = strings.Cut(" "+strings.ReplaceAll(value, "\t", " "), " #")
		return strings.TrimSpace(value), nil
	}
	inner, rest, closed := strings.Cut(value[1:], value[:1])
	rest = strings.TrimSpace(rest)
	endsThere := rest == "" || rest[0] == '#'
	if !closed || !endsThere {
		return "", errors.New("quotes must enclose the whole value")
	}
	return inner, nil
}

func (c *Config) keys() map[string]setter {
	d, web := Default(), address("http", "https")
	return map[string]setter{
		"UPDATES":         field(&c.Automatic, d.Automatic, boolean),
		"REPOSITORY":      field(&c.Repositories, nil, list(address("http", "https", "oci", "oci+http"))),
		"CHANNEL":         field(&c.Channel, d.Channel, func(v string) (string, error) { return v, manifest.ValidChannel(v) }),
		"SIGNED":          field(&c.Signed, "", onOrOff),
		"PIN":             field(&c.Pin, "", func(v string) (string, error) { return v, manifest.ValidVersion(v) }),
		"CHECK_INTERVAL":  field(&c.Interval, d.Interval, duration(time.Second, 30*24*time.Hour)),
		"WAVE_POSITION":   field(&c.Position, d.Position, position),
		"PROXY":           field(&c.Proxy, "", address("http", "https", "socks5")),
		"NO_PROXY":        field(&c.NoProxy, "", func(v string) (string, error) { return strings.Join(split(v), ","), nil }),
		"RATE_LIMIT":      field(&c.RateLimit, 0, rate),
		"TLS_CACERT":      field(&c.TLS.CACert, "", path),
		"TLS_CERT":        field(&c.TLS.Cert, "", path),
		"TLS_KEY":         field(&c.TLS.Key, "", path),
		"OMAHA_ALIAS":     field(&c.OmahaAlias, "", label),
		"OMAHA_URL":       field(&c.OmahaURL, "", web),
		"OMAHA_GROUP":     field(&c.OmahaGroup, "", name("._-")),
		"OMAHA_APP_ID":    field(&c.OmahaAppID, "", name("._-{}")),
		"REBOOT_STRATEGY": field(&c.Strategy, d.Strategy, strategy),
		"REBOOT_WINDOW":   field(&c.Windows, nil, ParseWindows),
		"REBOOT_DELAY":    field(&c.RebootDelay, d.RebootDelay, duration(0, 24*time.Hour)),
		"LOCK_GROUP":      field(&c.LockGroup, d.LockGroup, name(".-")), // as FleetLock requires
		"FLEETLOCK_URL":   field(&c.FleetLockURL, "", web),
		"KV_ENDPOINTS":    field(&c.KV.Endpoints, d.KV.Endpoints, list(web)),
		"KV_CACERT":       field(&c.KV.CACert, "", path),
		"KV_CERT":         field(&c.KV.Cert, "", path),
		"KV_KEY":          field(&c.KV.Key, "", path),
		"KV_USER_FILE":    field(&c.KV.UserFile, "", path),
		"HEALTH_TIMEOUT":  field(&c.HealthTimeout, 0, duration(time.Minute, 24*time.Hour)),
		"METRICS_LISTEN":  field(&c.MetricsListen, "", hostPort),
	}
}

func field[T any](to *T, standard T, parse func(string) (T, error)) setter {
	return func(text string) error {
		if text == "" {
			*to = standard
			return nil
		}
		value, err := parse(text)
		if err == nil {
			*to = value
		}
		return err
	}
}

func boolean(v string) (bool, error) {
	switch strings.ToLower(v) {
	case "on", "yes", "true", "1":
		return true, nil
	case "off", "no", "false", "0":
		return false, nil
	}
	return false, fmt.Errorf("%q is neither on nor off", v)
}

func onOrOff(v string) (string, error) {
	on, err := boolean(v)
	if on {
		return "on", err
	}
	return "off", err
}

func strategy(v string) (Strategy, error) {
	if !slices.Contains([]Strategy{Auto, Immediate, InWindow, Off, Lock, FleetLock}, Strategy(v)) {
		return "", fmt.Errorf("%q is not one of auto, immediate, window, off, lock, fleetlock", v)
	}
	return Strategy(v), nil
}

// address does not repeat a bad URL in its error, because it may hold a password.
func address(schemes ...string) func(string) (string, error) {
	return func(v string) (string, error) {
		if u, err := url.Parse(v); err != nil || u.Hostname() == "" || !slices.Contains(schemes, u.Scheme) {
			return "", fmt.Errorf("expected a URL that begins with %s://", strings.Join(schemes, ":// or "))
		}
		return v, nil
	}
}

func split(v string) []string {
	return strings.FieldsFunc(v, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
}

func list(parse func(string) (string, error)) func(string) ([]string, error) {
	return func(v string) ([]string, error) {
		items := split(v)
		if len(items) == 0 || len(items) > 16 {
			return nil, errors.New("expected 1 to 16 URLs")
		}
		for _, item := range items {
			if _, err := parse(item); err != nil {
				return nil, err
			}
		}
		return items, nil
	}
}

func name(punctuation string) func(string) (string, error) {
	const alphanumeric = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
	return func(v string) (string, error) {
		if len(v) > 64 || strings.Trim(v, alphanumeric+punctuation) != "" {
			return "", fmt.Errorf("%q is not a name of up to 64 letters, digits and %q", v, punctuation)
		}
		return v, nil
	}
}

func label(v string) (string, error) {
	unprintable := func(r rune) bool { return !unicode.IsGraphic(r) }
	if len(v) > 64 || !utf8.ValidString(v) || strings.ContainsFunc(v, unprintable) {
		return "", fmt.Errorf("%.80q is not up to 64 bytes of printable text", v)
	}
	return v, nil
}

func duration(least, most time.Duration) func(string) (time.Duration, error) {
	return func(v string) (time.Duration, error) {
		d, err := manifest.ParseDuration(v)
		if err != nil || d < least || d > most {
			return 0, fmt.Errorf("%q is not a duration from %v to %.0fh, such as 1h30m", v, least, most.Hours())
		}
		return d, nil
	}
}

func position(v string) (float64, error) {
	percent, err := strconv.ParseFloat(strings.TrimSuffix(v, "%"), 64)
	if err != nil || math.IsNaN(percent) || percent < 0 || percent > 100 {
		return 0, fmt.Errorf("%q is not a percentage from 0 to 100", v)
	}
	return min(percent/100, math.Nextafter(1, 0)), nil
}

func rate(v string) (int64, error) {
	n, err := size.Parse(v)
	tooSlow := n != 0 && n < 1<<10
	if err != nil || n > 1<<40 || tooSlow {
		return 0, fmt.Errorf("%q is not 0 or a whole number of bytes per second from 1K to 1T, such as 1500K", v)
	}
	return int64(n), nil
}

func path(v string) (string, error) {
	if !slashpath.IsAbs(v) {
		return "", fmt.Errorf("%q is not an absolute path", v)
	}
	return v, nil
}

func hostPort(v string) (string, error) {
	_, port, err := net.SplitHostPort(v)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	if err != nil {
		return "", fmt.Errorf("%q is not [HOST]:PORT", v)
	}
	return v, nil
}
