package daemon

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/base/metrics"
	"github.com/corebox-os/corebox/pkg/kv/internal/rpc"
)

// calls counts gRPC calls, and logs those that are slow.
type calls struct {
	methods map[string]*method // complete before the first call
	slow    time.Duration
	timed   bool
	log     *logrus.Entry
}

type method struct {
	service, name, kind     string
	started, received, sent atomic.Uint64
	handled                 [codes.Unauthenticated + 1]atomic.Uint64
	took, good, bad         *metrics.Histogram // all calls, and by outcome
}

// learn lists the methods that a server has. It comes before Serve.
func (c *calls) learn(server *rpc.Server) {
	c.methods = map[string]*method{}
	for service, info := range server.GetServiceInfo() {
		for _, one := range info.Methods {
			c.methods["/"+service+"/"+one.Name] = &method{
				service: service, name: one.Name, kind: kind(one), took: metrics.NewHistogram(time.Millisecond/8, 18),
				good: metrics.NewHistogram(time.Millisecond/8, 20), bad: metrics.NewHistogram(time.Millisecond/8, 20),
			}
		}
	}
}

func kind(m grpc.MethodInfo) string {
	switch {
	case m.IsClientStream && m.IsServerStream:
		return "bidi_stream"
	case m.IsClientStream:
		return "client_stream"
	case m.IsServerStream:
		return "server_stream"
	}
	return "unary"
}

func (c *calls) unary(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	m, start := c.methods[info.FullMethod], time.Now()
	m.started.Add(1)
	m.received.Add(1)
	response, err := handle(ctx, request)
	took := time.Since(start)
	m.end(err, took, c.timed)
	if err == nil {
		m.sent.Add(1)
	}
	if took > c.slow || c.log.Logger.IsLevelEnabled(logrus.DebugLevel) {
		c.report(ctx, info.FullMethod, start, took, request, response)
	}
	return response, err
}

func (m *method) end(err error, took time.Duration, timed bool) {
	result, ok := status.FromError(err)
	if !ok {
		result = status.FromContextError(err) // a client that leaves is no Unknown error
	}
	m.handled[min(result.Code(), codes.Unauthenticated)].Add(1)
	if err == nil {
		m.good.Observe(took)
	} else {
		m.bad.Observe(took)
	}
	if timed {
		m.took.Observe(took)
	}
}

func (c *calls) report(ctx context.Context, name string, start time.Time, took time.Duration, request, response any) {
	fields := logrus.Fields{"start time": start, "time spent": took.String(), "response type": name}
	if from, ok := peer.FromContext(ctx); ok {
		fields["remote"] = from.Addr.String()
	}
	for name, message := range map[string]any{"request size": request, "response size": response} {
		if m, ok := message.(proto.Message); ok && m != nil {
			fields[name] = proto.Size(m)
		}
	}
	level := logrus.DebugLevel
	if took > c.slow {
		level = logrus.WarnLevel
	}
	c.log.WithFields(fields).Log(level, "request stats")
}

func (c *calls) stream(service any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
	m, start := c.methods[info.FullMethod], time.Now()
	m.started.Add(1)
	err := handle(service, counted{stream, m})
	m.end(err, time.Since(start), c.timed)
	return err
}

type counted struct {
	grpc.ServerStream
	*method
}

func (c counted) SendMsg(m any) error {
	c.sent.Add(1)
	return c.ServerStream.SendMsg(m)
}

func (c counted) RecvMsg(m any) error {
	err := c.ServerStream.RecvMsg(m)
	if err == nil {
		c.received.Add(1)
	}
	return err
}

// received returns how many messages came in calls of a method.
func (c *calls) received(name string) uint64 {
	if m := c.methods[name]; m != nil {
		return m.received.Load()
	}
	return 0
}

// running returns how many calls of a method have begun and not ended.
func (c *calls) running(name string) uint64 {
	m := c.methods[name]
	if m == nil {
		return 0
	}
	n := m.started.Load()
	for code := range m.handled {
		n -= min(n, m.handled[code].Load())
	}
	return n
}

func (c *calls) write(w *metrics.Writer) {
	for _, metric := range []struct {
		name, help string
		count      func(*method) *atomic.Uint64
	}{
		{"grpc_server_started_total", "Total number of RPCs started on the server.", func(m *method) *atomic.Uint64 { return &m.started }},
		{"grpc_server_msg_received_total", "Total number of RPC stream messages received on the server.", func(m *method) *atomic.Uint64 { return &m.received }},
		{"grpc_server_msg_sent_total", "Total number of gRPC stream messages sent by the server.", func(m *method) *atomic.Uint64 { return &m.sent }},
	} {
		w.Begin(metric.name, "counter", metric.help)
		for _, m := range c.methods {
			w.Value(metric.name, float64(metric.count(m).Load()), m.labels()...)
		}
	}
	w.Begin("grpc_server_handled_total", "counter", "Total number of RPCs completed on the server, regardless of success or failure.")
	for _, m := range c.methods {
		for code := range m.handled {
			if n := m.handled[code].Load(); n > 0 || code == 0 {
				w.Value("grpc_server_handled_total", float64(n), append([]string{"grpc_code", codes.Code(code).String()}, m.labels()...)...)
			}
		}
	}
	if !c.timed {
		return
	}
	w.Begin("grpc_server_handling_seconds", "histogram", "Histogram of response latency (seconds) of gRPC that had been application-level handled by the server.")
	for _, m := range c.methods {
		w.HistogramValues("grpc_server_handling_seconds", m.took, m.labels()...)
	}
}

func (m *method) labels() []string {
	return []string{"grpc_method", m.name, "grpc_service", m.service, "grpc_type", m.kind}
}
