package service

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// A CheckKind says how a service's health is determined.
type CheckKind string

// The kinds of checks.
const (
	CheckNone      CheckKind = "none"
	CheckTCP       CheckKind = "tcp"
	CheckHTTP      CheckKind = "http"
	CheckHTTPS     CheckKind = "https"
	CheckExec      CheckKind = "exec"
	CheckContainer CheckKind = "container" // the container's own HEALTHCHECK
)

// A Check is a health check with its schedule.
type Check struct {
	Kind     CheckKind
	Argument string // an HTTP path or a shell command
	Interval time.Duration
	Timeout  time.Duration
	Failures int // consecutive failures that make a healthy service unhealthy
}

func defaultCheck() Check {
	return Check{Interval: 5 * time.Second, Timeout: 5 * time.Second, Failures: 2}
}

func (c *Check) set(text string) error {
	text = strings.TrimSpace(text)
	c.Kind, c.Argument = CheckKind(text), ""
	if at := strings.IndexAny(text, " \t"); at >= 0 {
		c.Kind, c.Argument = CheckKind(text[:at]), strings.TrimSpace(text[at:])
	}
	switch c.Kind {
	case CheckNone, CheckTCP, CheckContainer:
		if c.Argument != "" {
			return fmt.Errorf("the check %s takes no argument", c.Kind)
		}
	case CheckHTTP, CheckHTTPS:
		c.Argument = cmp.Or(c.Argument, "/")
		if _, err := url.ParseRequestURI(c.Argument); err != nil || c.Argument[0] != '/' || strings.ContainsAny(c.Argument, " \t") {
			return fmt.Errorf("%q is not a path such as /healthz", c.Argument)
		}
	case CheckExec:
		if c.Argument == "" {
			return errors.New("the check exec needs a command")
		}
	default:
		return fmt.Errorf("unknown check %q; valid are tcp, http PATH, https PATH, exec COMMAND, container and none", text)
	}
	return nil
}

func (c *Check) setInterval(text string) error { return setDuration(&c.Interval, text) }

func (c *Check) setTimeout(text string) error { return setDuration(&c.Timeout, text) }

func (c *Check) setFailures(text string) (err error) {
	c.Failures, err = strconv.Atoi(text)
	if err != nil || c.Failures < 1 || c.Failures > 100 {
		return fmt.Errorf("%q is not a number from 1 to 100", text)
	}
	return nil
}

func setDuration(to *time.Duration, text string) (err error) {
	*to, err = time.ParseDuration(text)
	if err != nil || *to < 100*time.Millisecond || *to > time.Hour {
		return fmt.Errorf("%q is not a duration from 100ms to 1h", text)
	}
	return nil
}

// Health is the verdict over a series of check results. The zero value is unhealthy.
type Health struct {
	Passing  bool
	failures int
}

// After returns the health after one more result: one success makes a service healthy, and
// limit failures in a row make it unhealthy.
func (h Health) After(passed bool, limit int) Health {
	if passed {
		return Health{Passing: true}
	}
	return Health{Passing: h.Passing && h.failures+1 < limit, failures: min(h.failures+1, limit)}
}
