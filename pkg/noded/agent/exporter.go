package agent

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net"
	"net/http"
	"os"
	"time"

	"golang.org/x/net/netutil"

	"github.com/corebox-os/corebox/pkg/base/cadence"
	"github.com/corebox-os/corebox/pkg/node/nodedconf"
)

const (
	settingsInterval = 3 * time.Second
	maxScrapers      = 16
)

// runMetrics serves Prometheus at the address in noded.conf, and follows that file. While it is
// invalid, its last valid content holds.
func runMetrics(ctx context.Context, env *Env) error {
	var wanted, serving string
	stop := func() {}
	defer func() { stop() }()
	var asker chan<- error
	for {
		settings, readErr := readSettings(env)
		if readErr == nil {
			wanted = settings.MetricsListen
		}
		var listenErr error
		if wanted != serving {
			stop()
			serving = ""
			stop, listenErr = serveMetrics(ctx, env, wanted)
			if listenErr == nil {
				serving = wanted
			}
		}
		env.Report(nodedconf.File, readErr)
		env.Report("METRICS_LISTEN", listenErr)
		if asker != nil {
			asker <- cmp.Or(readErr, listenErr)
		}
		select {
		case <-ctx.Done():
			return nil
		case asker = <-env.rereads:
		case <-cadence.Next(settingsInterval):
			asker = nil
		}
	}
}

// applySettings makes runMetrics read noded.conf now, and returns why that file is not in effect.
func (e *Env) applySettings(ctx context.Context) error {
	result := make(chan error, 1)
	select {
	case e.rereads <- result:
		return <-result
	case <-ctx.Done():
		return ctx.Err()
	}
}

func readSettings(env *Env) (nodedconf.Settings, error) {
	path := env.Root.Path(nodedconf.File)
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nodedconf.Settings{}, nil
	case err != nil:
		return nodedconf.Settings{}, err
	case !info.Mode().IsRegular() || info.Size() > nodedconf.MaxSize:
		return nodedconf.Settings{}, errors.New("it is not a regular file of up to 64 KiB")
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nodedconf.Settings{}, err
	}
	return nodedconf.Parse(string(text))
}

// serveMetrics always returns a function that stops it.
func serveMetrics(ctx context.Context, env *Env, address string) (stop func(), err error) {
	if address == "" {
		return func() {}, nil
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return func() {}, err
	}
	routes := http.NewServeMux()
	routes.Handle("GET /metrics", &exporter{ctx: ctx, env: env})
	server := &http.Server{Handler: routes, ReadTimeout: 10 * time.Second, WriteTimeout: 30 * time.Second, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 16 << 10}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = server.Serve(netutil.LimitListener(listener, maxScrapers)) // it retries whatever can pass
	}()
	return func() {
		_ = server.Close() // nothing is lost with a scrape
		<-ended
	}, nil
}
