package kvctl

import (
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/kv/exitcode"
	"github.com/corebox-os/corebox/pkg/kv/remote"
)

// connectionFlags are those that every verb takes.
func connectionFlags() []ucli.Flag {
	return []ucli.Flag{
		&ucli.StringSliceFlag{Name: "endpoints", EnvVars: env("ENDPOINTS"), Value: ucli.NewStringSlice("127.0.0.1:2379"), Usage: "comma-separated member `ADDRESSES`"},
		&ucli.StringFlag{Name: "context", Usage: "use nodectl's context `NAME` instead of the current one [$NODECTL_CONTEXT]"},
		&ucli.StringFlag{Name: "write-out", Aliases: []string{"w", "output", "o"}, EnvVars: env("WRITE_OUT"), Value: "simple", Usage: "output `FORMAT`: fields, json, protobuf, simple or table"},
		&ucli.BoolFlag{Name: "hex", EnvVars: env("HEX"), Usage: "print keys, values and member IDs in hexadecimal"},
		&ucli.DurationFlag{Name: "command-timeout", EnvVars: env("COMMAND_TIMEOUT"), Value: 5 * time.Second, Usage: "command timeout (`DURATION`); watch and copy commands have none"},
		&ucli.DurationFlag{Name: "dial-timeout", EnvVars: env("DIAL_TIMEOUT"), Value: 2 * time.Second, Usage: "timeout for connecting and authenticating (`DURATION`)"},
		&ucli.DurationFlag{Name: "keepalive-time", EnvVars: env("KEEPALIVE_TIME"), Value: 2 * time.Second, Usage: "keepalive interval (`DURATION`)"},
		&ucli.DurationFlag{Name: "keepalive-timeout", EnvVars: env("KEEPALIVE_TIMEOUT"), Value: 6 * time.Second, Usage: "keepalive timeout (`DURATION`)"},
		&ucli.IntFlag{Name: "max-request-bytes", EnvVars: env("MAX_REQUEST_BYTES"), DefaultText: "2 MiB", Usage: "maximum request size in `BYTES`"},
		&ucli.IntFlag{Name: "max-recv-bytes", EnvVars: env("MAX_RECV_BYTES"), DefaultText: "2 GiB", Usage: "maximum response size in `BYTES`"},
		&ucli.StringFlag{Name: "cacert", EnvVars: env("CACERT"), Usage: "CA bundle `FILE` for verifying servers"},
		&ucli.StringFlag{Name: "cert", EnvVars: env("CERT"), Usage: "client certificate `FILE`"},
		&ucli.StringFlag{Name: "key", EnvVars: env("KEY"), Usage: "client key `FILE`"},
		&ucli.BoolFlag{Name: "insecure-transport", EnvVars: env("INSECURE_TRANSPORT"), Value: true, Usage: "connect without TLS, unless a TLS file or an https endpoint is given"},
		&ucli.BoolFlag{Name: "insecure-skip-tls-verify", EnvVars: env("INSECURE_SKIP_TLS_VERIFY"), Usage: "skip server certificate verification (for tests only)"},
		&ucli.StringFlag{Name: "user", EnvVars: env("USER"), Usage: "authenticate as `NAME[:PASSWORD]`"},
		&ucli.StringFlag{Name: "password", EnvVars: env("PASSWORD"), Usage: "`PASSWORD`, if not given in --user"},
		&ucli.StringFlag{Name: "auth-jwt-token", EnvVars: env("AUTH_JWT_TOKEN"), Usage: "authenticate with a JWT `TOKEN` instead of a user name and password"},
		&ucli.StringFlag{Name: "discovery-srv", Aliases: []string{"d"}, EnvVars: env("DISCOVERY_SRV"), Usage: "`DOMAIN` whose DNS SRV records list the endpoints"},
		&ucli.StringFlag{Name: "discovery-srv-name", EnvVars: env("DISCOVERY_SRV_NAME"), Usage: "service `NAME` suffix for DNS SRV discovery"},
		&ucli.BoolFlag{Name: "insecure-discovery", EnvVars: env("INSECURE_DISCOVERY"), Value: true, Usage: "accept SRV records of endpoints without TLS"},
		&ucli.BoolFlag{Name: "debug", EnvVars: env("DEBUG"), Usage: "log connection details to standard error"},
	}
}

// env returns the variables that set an option: ours, and that of etcdctl.
func env(name string) []string { return []string{"KVCTL_" + name, "ETCDCTL_" + name} }

func connection(t *tool, flags *ucli.Context) (*remote.Options, error) {
	for _, file := range []string{"cert", "key", "cacert"} {
		if flags.IsSet(file) && flags.String(file) == "" {
			return nil, exitcode.Errorf(exitcode.BadArgs, "empty string is passed to --%s option", file)
		}
	}
	o := &remote.Options{
		Endpoints:   flags.StringSlice("endpoints"),
		Discovery:   remote.Discovery{Domain: flags.String("discovery-srv"), Service: flags.String("discovery-srv-name"), Insecure: flags.Bool("insecure-discovery")},
		DialTimeout: flags.Duration("dial-timeout"), KeepAliveTime: flags.Duration("keepalive-time"), KeepAliveTimeout: flags.Duration("keepalive-timeout"),
		MaxSend: flags.Int("max-request-bytes"), MaxRecv: flags.Int("max-recv-bytes"),
		Cert: flags.String("cert"), Key: flags.String("key"), CACert: flags.String("cacert"),
		Plain: flags.Bool("insecure-transport"), SkipVerify: flags.Bool("insecure-skip-tls-verify"),
		User: flags.String("user"), Password: flags.String("password"), Token: flags.String("auth-jwt-token"),
		Ask: askSecret,
	}
	if err := t.useContext(o, flags); err != nil {
		return nil, err
	}
	if o.Route == nil {
		asNodeOperator(o, flags)
	}
	if flags.Bool("debug") {
		o.Debug = t.Err
	}
	return o, nil
}
