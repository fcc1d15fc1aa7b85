// Package ping holds the applet ping. It prints what iputils' ping prints, because scripts
// cut loss and times out of it, and ends with the same codes.
package ping

import (
	"context"
	"fmt"
	"math"
	"net"
	"net/netip"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/applets/network/ping/internal/ping"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

const (
	exitNoAnswer = 1
	exitError    = 2
)

// Main is ping.
func Main(c *cli.Call) error {
	plan := ping.Plan{Interval: time.Second, Timeout: 10 * time.Second}
	options := ping.Options{Size: 56}
	var v4, v6, numeric, quiet bool
	var via string
	o := c.Options("HOST", "ping -c 3 192.0.2.1\nping -c 1 -W 2 -q example.org && echo it is up")
	o.Func(number(&plan.Count, 1, math.MaxInt32), 'c', "", "COUNT", "stop after COUNT replies")
	o.Func(seconds(&plan.Interval, 2*time.Millisecond), 'i', "", "SECONDS", "interval between requests (default: 1)")
	o.Func(seconds(&plan.Timeout, time.Millisecond), 'W', "", "SECONDS", "timeout for a first reply after the last request (default: 10)")
	o.Func(seconds(&plan.Deadline, time.Millisecond), 'w', "", "SECONDS", "stop after SECONDS, regardless of replies")
	o.Func(number(&options.Size, 0, 65507), 's', "", "BYTES", "payload size in bytes (default: 56)")
	o.Func(number(&options.TTL, 1, 255), 't', "", "TTL", "IP time to live")
	o.Value(&via, 'I', "", "LINK", "source interface or address")
	o.Flag(&v4, '4', "", "only IPv4")
	o.Flag(&v6, '6', "", "only IPv6")
	o.Flag(&numeric, 'n', "", "print addresses, not names")
	o.Flag(&quiet, 'q', "", "print only the summary")
	operands, err := o.Parse()
	switch {
	case err != nil:
		return err
	case len(operands) != 1:
		return cli.Usagef("expected one host, got %d", len(operands))
	case v4 && v6:
		return cli.Usagef("cannot combine -4 and -6")
	}
	network := "ip"
	if v4 {
		network = "ip4"
	} else if v6 {
		network = "ip6"
	}
	host := operands[0]
	target, err := ping.Resolve(context.Background(), network, host)
	if err != nil {
		return cli.ExitWith(exitError, cli.Cannot("find", host, err))
	}
	if options.From, err = netip.ParseAddr(via); err != nil {
		options.Device = via
	}
	source, err := ping.Source(target, options.Device, options.From)
	if err != nil {
		return cli.ExitWith(exitError, cli.Cannot("reach", route(host, via), err))
	}
	socket, err := ping.Open(target, options)
	if err != nil {
		return cli.ExitWith(exitError, cli.Cannot("ping", route(host, via), err))
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	p := printer{call: c, target: target.String(), name: target.String()}
	if _, err := netip.ParseAddr(host); err != nil && !numeric && !quiet {
		p.name = nameOf(ctx, p.target)
	}
	p.heading(host, target, options, via, source)
	show := p.answer
	if quiet {
		show = func(ping.Answer) {}
	}
	statistics, err := socket.Ping(ctx, plan, show)
	if err != nil {
		return cli.ExitWith(exitError, cli.Cannot("send to", host, err))
	}
	fmt.Fprintf(c.Out, "\n--- %s ping statistics ---\n%v\n", host, statistics)
	if statistics.Received == 0 || plan.Deadline > 0 && statistics.Received < plan.Count {
		return cli.Exit(exitNoAnswer)
	}
	return nil
}

func route(host, via string) string {
	if via == "" {
		return host
	}
	return host + " through " + via
}

// nameOf asks for the name of an address, but not for long: an answer is worth more.
func nameOf(ctx context.Context, addr string) string {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	names, err := net.DefaultResolver.LookupAddr(ctx, addr)
	if err != nil || len(names) == 0 {
		return addr
	}
	return strings.TrimSuffix(names[0], ".")
}

func number(value *int, low, high int) func(string) error {
	return func(text string) error {
		n, err := strconv.Atoi(text)
		if err != nil || n < low || n > high {
			return fmt.Errorf("expected a number from %d to %d", low, high)
		}
		*value = n
		return nil
	}
}

func seconds(value *time.Duration, least time.Duration) func(string) error {
	const most = 1e9
	return func(text string) error {
		n, err := strconv.ParseFloat(text, 64)
		if err != nil || !(n >= least.Seconds() && n <= most) {
			return fmt.Errorf("expected a number of seconds, at least %v", least.Seconds())
		}
		*value = time.Duration(n * float64(time.Second))
		return nil
	}
}
