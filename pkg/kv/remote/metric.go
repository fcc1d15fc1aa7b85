package remote

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// Metric returns a number that the first endpoint shows under /metrics.
func (o *Options) Metric(ctx context.Context, name string) (float64, error) {
	spec, err := o.Spec()
	if err != nil {
		return 0, err
	}
	config, err := clientv3.NewClientConfig(spec, zap.NewNop())
	if err != nil {
		return 0, err
	}
	transport := &http.Transport{TLSClientConfig: config.TLS}
	if o.Route != nil {
		transport.TLSClientConfig, transport.DialContext = o.Route.TLS, o.Route.DialContext
	}
	return metric(ctx, config.Endpoints[0], transport, name)
}

func metric(ctx context.Context, endpoint string, transport *http.Transport, name string) (float64, error) {
	defer transport.CloseIdleConnections()
	scheme, address, ok := strings.Cut(endpoint, "://")
	switch {
	case !ok:
		endpoint = "http://" + endpoint
	case strings.HasPrefix(scheme, "unix"): // or unixs, with TLS
		transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", address)
		}
		endpoint = strings.Replace(scheme, "unix", "http", 1) + "://localhost"
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, endpoint+"/metrics", nil)
	if err != nil {
		return 0, err
	}
	response, err := (&http.Client{Transport: transport}).Do(request)
	if err != nil {
		return 0, fmt.Errorf("cannot read the metrics: %w", err)
	}
	defer response.Body.Close()
	lines := bufio.NewScanner(response.Body)
	for lines.Scan() {
		if value, ok := strings.CutPrefix(lines.Text(), name+" "); ok {
			return strconv.ParseFloat(strings.TrimSpace(value), 64)
		}
	}
	return 0, fmt.Errorf("cannot find %s in the metrics of %s", name, endpoint)
}
