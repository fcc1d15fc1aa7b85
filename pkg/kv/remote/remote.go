// Package remote connects kvctl to the members of a store: it turns what was said on the
// command line, or in the environment, into a client. It sends nothing by itself but the
// user's name and password.
package remote

import (
	"fmt"
	"io"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc/grpclog"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/kv/exitcode"
)

// Options say where the store is and who asks.
type Options struct {
	Endpoints        []string
	Discovery        Discovery // asked for endpoints when it has a domain
	DialTimeout      time.Duration
	KeepAliveTime    time.Duration
	KeepAliveTimeout time.Duration
	MaxSend, MaxRecv int // bytes of a message; 0 for the client's own limits

	Cert, Key, CACert string // files
	Plain             bool   // no TLS, unless a file or an https endpoint asks for it
	SkipVerify        bool

	User     string // name, or name:password
	Password string
	Token    string
	// Ask gets a password that is in neither. It may be nil.
	Ask func(question string) (string, error)

	Debug io.Writer // where gRPC tells what it does, or nil

	Route *Route // may be nil
}

// Spec returns the options as the client library takes them.
func (o *Options) Spec() (*clientv3.ConfigSpec, error) {
	endpoints, err := o.Discovery.endpoints()
	if err != nil {
		return nil, err
	}
	if len(endpoints) == 0 {
		endpoints = lists.Map(o.Endpoints, strings.TrimSpace)
	}
	user, err := o.user()
	if err != nil {
		return nil, err
	}
	secure := &clientv3.SecureConfig{
		Cert: o.Cert, Key: o.Key, Cacert: o.CACert,
		InsecureTransport: o.Plain, InsecureSkipVerify: o.SkipVerify,
	}
	if !o.Discovery.Insecure {
		secure.ServerName = o.Discovery.Domain
	}
	return &clientv3.ConfigSpec{
		Endpoints:   endpoints,
		DialTimeout: o.DialTimeout, KeepAliveTime: o.KeepAliveTime, KeepAliveTimeout: o.KeepAliveTimeout,
		MaxCallSendMsgSize: o.MaxSend, MaxCallRecvMsgSize: o.MaxRecv,
		Secure: secure, Auth: user,
	}, nil
}

func (o *Options) user() (*clientv3.AuthConfig, error) {
	if o.Token != "" {
		return &clientv3.AuthConfig{Token: o.Token}, nil
	}
	if o.User == "" {
		return nil, nil
	}
	if o.Password != "" {
		return &clientv3.AuthConfig{Username: o.User, Password: o.Password}, nil
	}
	name, password, given := strings.Cut(o.User, ":")
	if !given {
		if o.Ask == nil {
			return nil, exitcode.Errorf(exitcode.BadArgs, "no password for the user %s: pass --user %s:PASSWORD", name, name)
		}
		var err error
		if password, err = o.Ask("Password: "); err != nil {
			return nil, fmt.Errorf("cannot prompt for the password: %w", err)
		}
		o.Password = password
	}
	return &clientv3.AuthConfig{Username: name, Password: password}, nil
}

// Dial returns a client for the endpoints that the options name.
func (o *Options) Dial() (*clientv3.Client, error) {
	spec, err := o.Spec()
	if err != nil {
		return nil, err
	}
	if o.Debug != nil {
		grpclog.SetLoggerV2(grpclog.NewLoggerV2WithVerbosity(o.Debug, o.Debug, o.Debug, 4))
	}
	return dial(spec, o.Route)
}

func dial(spec *clientv3.ConfigSpec, route *Route) (*clientv3.Client, error) {
	config, err := clientv3.NewClientConfig(spec, zap.NewNop())
	if err != nil {
		return nil, exitcode.With(exitcode.BadArgs, err)
	}
	route.apply(config)
	config.Logger = zap.NewNop()
	client, err := clientv3.New(*config)
	return client, exitcode.With(exitcode.BadConnection, err)
}
