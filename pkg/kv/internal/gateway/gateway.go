// Package gateway serves the store's gRPC services as JSON over HTTP, for curl and whoever
// has no gRPC: POST /v3/kv/range and so on, with etcd's paths, field names and errors. The
// paths are those that the services' descriptions give, or else /v3/SERVICE/METHOD.
//
// It calls the services directly, without a connection: it is a grpc.ServiceRegistrar, with
// which they register as they do with a gRPC server. Package daemon puts it on the listener.
package gateway

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// A Gateway is an http.Handler for the services that are registered.
type Gateway struct {
	maxBytes int64
	methods  map[string]*method // by path
	unary    grpc.UnaryServerInterceptor
	stream   grpc.StreamServerInterceptor
}

type method struct {
	name    string // /service/method
	service any
	unary   *grpc.MethodDesc // one of the two is set
	stream  *grpc.StreamDesc
	answer  protoreflect.MessageType
}

// New returns a gateway without services, which takes requests of up to maxBytes of JSON.
func New(maxBytes int64) *Gateway {
	return &Gateway{
		maxBytes: maxBytes, methods: map[string]*method{},
		unary: func(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
			return handle(ctx, request)
		},
		stream: func(service any, s grpc.ServerStream, _ *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
			return handle(service, s)
		},
	}
}

// Intercept puts functions around all calls, as the options of a gRPC server do. What came
// first stands outermost.
func (g *Gateway) Intercept(unary grpc.UnaryServerInterceptor, stream grpc.StreamServerInterceptor) {
	outerUnary, outerStream := g.unary, g.stream
	g.unary = func(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		return outerUnary(ctx, request, info, func(ctx context.Context, request any) (any, error) {
			return unary(ctx, request, info, handle)
		})
	}
	g.stream = func(service any, s grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
		return outerStream(service, s, info, func(service any, s grpc.ServerStream) error {
			return stream(service, s, info, handle)
		})
	}
}

// RegisterService adds the methods of a service. Like that of a gRPC server, it panics when
// the program is wrong.
func (g *Gateway) RegisterService(desc *grpc.ServiceDesc, service any) {
	found, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(desc.ServiceName))
	if err != nil {
		panic(fmt.Sprintf("gateway: the service %s has no description: %v", desc.ServiceName, err))
	}
	described := found.(protoreflect.ServiceDescriptor)
	for i := range desc.Methods {
		g.add(described, desc.Methods[i].MethodName, &method{service: service, unary: &desc.Methods[i]})
	}
	for i := range desc.Streams {
		g.add(described, desc.Streams[i].StreamName, &method{service: service, stream: &desc.Streams[i]})
	}
}

func (g *Gateway) add(service protoreflect.ServiceDescriptor, name string, m *method) {
	m.name = fmt.Sprintf("/%s/%s", service.FullName(), name)
	described := service.Methods().ByName(protoreflect.Name(name))
	var err error
	if m.answer, err = protoregistry.GlobalTypes.FindMessageByName(described.Output().FullName()); err != nil {
		panic(fmt.Sprintf("gateway: %s: %v", m.name, err))
	}
	rule, _ := proto.GetExtension(described.Options(), annotations.E_Http).(*annotations.HttpRule)
	if rule == nil {
		g.methods[strings.ToLower(fmt.Sprintf("/v3/%s/%s", service.Name(), name))] = m
		return
	}
	for _, rule := range append(rule.AdditionalBindings, rule) {
		g.methods[rule.GetPost()] = m
	}
}

// ServeHTTP answers a request for /v3/ or for one of its older names.
func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	path := r.URL.Path
	for _, old := range []string{"/v3beta/", "/v3alpha/"} {
		if rest, ok := strings.CutPrefix(path, old); ok {
			path = "/v3/" + rest
		}
	}
	m := g.methods[path]
	switch {
	case m == nil:
		fail(w, status.Error(codes.NotFound, "Not Found"))
	case m.stream != nil && strings.EqualFold(r.Header.Get("Upgrade"), "websocket"):
		g.serveWebSocket(w, r, m)
	case r.Method != http.MethodPost:
		fail(w, status.Error(codes.Unimplemented, "Method Not Allowed"))
	case m.stream != nil:
		g.serveStream(w, r, m)
	default:
		g.serveUnary(w, r, m)
	}
}
