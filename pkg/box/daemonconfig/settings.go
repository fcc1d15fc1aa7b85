package daemonconfig

import (
	"net/netip"
	"path/filepath"
	"slices"

	"github.com/docker/go-units"
	"github.com/moby/moby/api/types/container"
)

// A setting is one that takes effect.
type setting struct {
	key    string // in daemon.json; "" if it is only a flag
	decode decoder
	flag   string // "" if it is only a key
	arg    string
	set    func(string) error // called for each argument
	help   string
}

func (s setting) short() rune {
	return map[string]rune{"host": 'H', "group": 'G', "log-level": 'l', "debug": 'D', "pidfile": 'p', "bridge": 'b'}[s.flag]
}

// toggle is the argument of a switch: --icc or --icc=false.
const toggle = "[BOOL]"

func (c *Config) settings() []setting {
	return slices.Concat(c.daemonSettings(), c.containerSettings(), c.networkSettings(), c.registrySettings())
}

func (c *Config) daemonSettings() []setting {
	e := &c.Engine
	return []setting{
		{"hosts", hosts(), "host", "ADDRESS", c.addHost, "listen on unix://PATH, tcp://HOST:PORT or fd:// (socket activation); repeatable (default unix:///run/docker.sock)"},
		{"group", text(), "group", "GROUP", store(&c.Group), "group of the unix socket"},
		{"cri-address", text(), "cri-address", "PATH", store(&c.CRIAddress), "CRI socket (default cri.sock in --exec-root)"},
		{"cri-default-bridge", boolean(), "cri-default-bridge", toggle, on(&c.CRIBridge), "put pods on the default bridge while no CNI network is configured"},
		{"tls", boolean(), "tls", toggle, on(&c.TLS.Enabled), "use TLS on TCP; implied by --tlsverify"},
		{"tlsverify", boolean(), "tlsverify", toggle, toggled(c.TLS.setVerify), "use TLS on TCP and verify client certificates"},
		{"tlscacert", text(), "tlscacert", "FILE", store(&c.TLS.CA), "trusted client CA"},
		{"tlscert", text(), "tlscert", "FILE", store(&c.TLS.Cert), "server certificate"},
		{"tlskey", text(), "tlskey", "FILE", store(&c.TLS.Key), "server private key"},
		{"data-root", text(), "data-root", "DIR", store(&e.Root), "persistent state directory (default /var/lib/boxd)"},
		{"", nil, "data-root-link", "PATH", store(&c.RootLink), "make PATH a symbolic link to the data root"},
		{"exec-root", text(), "exec-root", "DIR", store(&e.Run), "runtime state directory (default /run/boxd)"},
		{"pidfile", text(), "pidfile", "FILE", store(&c.PIDFile), "write the daemon's PID to FILE"},
		{"labels", list(), "label", "KEY=VALUE", c.addLabel, "daemon label, shown by 'box info'; repeatable"},
		{"log-level", text(), "log-level", "LEVEL", store(&c.LogLevel), "log level: debug, info, warn, error or fatal (default info)"},
		{"debug", boolean(), "debug", toggle, on(&c.Debug), "log at level debug"},
		{"log-format", text(), "log-format", "FORMAT", oneOf(func(s string) { c.LogJSON = s == "json" }, "text", "json"), "format of the daemon's log: text or json (default text)"},
	}
}

func (c *Config) containerSettings() []setting {
	e, d := &c.Engine, &c.Engine.Defaults
	return []setting{
		{"cgroup-parent", text(), "cgroup-parent", "PATH", store(&e.Cgroup), "parent cgroup of all containers (default /corebox)"},
		{"log-driver", text(), "log-driver", "DRIVER",
			oneOf(func(s string) { d.LogConfig.Type = s }, logDrivers()...), "default log driver: json-file, local, journald, syslog, fluentd or none (default json-file)"},
		{"log-opts", object(), "log-opt", "KEY=VALUE", assign(&d.LogConfig.Config), "default log driver option; repeatable"},
		{"default-ulimits", ulimits(), "default-ulimit", "NAME=SOFT[:HARD]", collect(&d.Ulimits, units.ParseUlimit), "default ulimit; repeatable"},
		{"default-shm-size", size, "default-shm-size", "SIZE", parse(&d.ShmSize, units.RAMInBytes), "default size of /dev/shm (default 64m)"},
		{"default-ipc-mode", text(), "default-ipc-mode", "MODE",
			oneOf(func(s string) { d.IpcMode = container.IpcMode(s) }, "private", "shareable"), "default IPC mode: private or shareable (default private)"},
		{"default-cgroupns-mode", text(), "default-cgroupns-mode", "MODE",
			oneOf(func(s string) { d.CgroupnsMode = container.CgroupnsMode(s) }, "private", "host"), "default cgroup namespace mode: private or host"},
		{"userns-remap", text(), "userns-remap", "USER", func(owner string) error { return c.remapUsers("/etc", owner) }, "run containers in a user namespace with USER's range in /etc/subuid, or 'default'"},
		{"no-new-privileges", boolean(), "no-new-privileges", toggle, toggled(c.setNoNewPrivileges), "set no-new-privileges on containers by default"},
		{"seccomp-profile", text(), "seccomp-profile", "FILE", parse(&e.Seccomp, seccompProfile), "default seccomp profile, 'builtin' or 'unconfined' (default builtin)"},
		{"cdi-spec-dirs", list(), "cdi-spec-dir", "DIR", collect(&e.CDIDirs, filepath.Abs), "directory of CDI specifications (default /etc/cdi and /var/run/cdi); repeatable"},
		{"init", boolean(), "init", toggle, toggled(func(b bool) { d.Init = &b }), "run an init in containers that forwards signals and reaps zombies"},
	}
}

func (c *Config) networkSettings() []setting {
	e, d, n := &c.Engine, &c.Engine.Defaults, &c.Engine.Network
	const prefix = "com.docker.network."
	return []setting{
		{"bridge", text(), "bridge", "NAME", store(&n.Bridge.Name), "interface of the default network: docker0, box0, an existing bridge, or 'none'"},
		{"bip", text(), "bip", "ADDRESS/BITS", parse(&n.Bridge.Address, netip.ParsePrefix), "address of the default bridge"},
		{"bip6", text(), "bip6", "ADDRESS/BITS", parse(&n.Bridge.Address6, netip.ParsePrefix), "IPv6 address of the default bridge"},
		{"fixed-cidr", text(), "fixed-cidr", "SUBNET", parse(&n.Bridge.Range, netip.ParsePrefix), "IPv4 range for containers on the default bridge"},
		{"ipv6", boolean(), "ipv6", toggle, on(&n.Bridge.IPv6), "enable IPv6 on the default bridge"},
		{"fixed-cidr-v6", text(), "fixed-cidr-v6", "SUBNET", parse(&n.Bridge.Subnet6, netip.ParsePrefix), "IPv6 subnet of the default bridge"},
		{"mtu", number(), "mtu", "BYTES", c.bridgeOption(prefix + "driver.mtu"), "MTU of the default bridge"},
		{"ip", text(), "ip", "ADDRESS", c.bridgeOption(prefix + "bridge.host_binding_ipv4"), "host address of ports published on the default bridge"},
		{"icc", boolean(), "icc", toggle, c.bridgeSwitch(prefix + "bridge.enable_icc"), "allow inter-container communication on the default bridge (default true)"},
		{"ip-masq", boolean(), "ip-masq", toggle, c.bridgeSwitch(prefix + "bridge.enable_ip_masquerade"), "masquerade traffic from the default bridge (default true)"},
		{"default-address-pools", pools(), "default-address-pool", "base=SUBNET,size=BITS", collect(&n.Pools, parsePool), "address pool for new networks; repeatable"},
		{"default-network-opts", networkOptions(), "default-network-opt", "DRIVER=KEY=VALUE", c.addNetworkOption, "default option of new networks; repeatable"},
		{"iptables", boolean(), "iptables", "BOOL", off(&e.Open), "write nftables rules, which published ports need (default true)"},
		{"ip-forward", boolean(), "ip-forward", toggle, off(&n.NoForwarding), "enable IP forwarding (default true)"},
		{"ip-forward-no-drop", boolean(), "ip-forward-no-drop", toggle, on(&n.Routing), "also forward between the host's other interfaces"},
		{"allow-direct-routing", boolean(), "allow-direct-routing", toggle, on(&n.DirectRouting), "also open published ports at the containers' own addresses"},
		{"bridge-accept-fwmark", text(), "bridge-accept-fwmark", "MARK[/MASK]", parse(&n.AcceptMark, parseMark), "let packets with this firewall mark reach any port of a container"},
		{"userland-proxy", boolean(), "userland-proxy", toggle, off(&n.NoProxy), "proxy IPv6 ports that NAT cannot serve (default true)"},
		{"dns", list(), "dns", "ADDRESS", collect(&d.DNS, netip.ParseAddr), "default DNS server; repeatable"},
		{"dns-search", list(), "dns-search", "DOMAIN", collect(&d.DNSSearch, word), "default DNS search domain; repeatable"},
		{"dns-opts", list(), "dns-opt", "OPTION", collect(&d.DNSOptions, word), "default resolver option; repeatable"},
		{"host-gateway-ip", text(), "host-gateway-ip", "ADDRESS", parse(&e.Gateway, netip.ParseAddr), "address of 'host-gateway' in --add-host"},
	}
}

func (c *Config) registrySettings() []setting {
	r := &c.Registry
	return []setting{
		{"registry-mirrors", list(), "registry-mirror", "URL", r.AddMirror, "mirror of the default registry; repeatable"},
		{"registry-mirrors-for", mirrors(), "registry-mirror-for", "REGISTRY=URL", r.AddMirrorFor, "mirror of any registry; repeatable"},
		{"insecure-registries", list(), "insecure-registry", "HOST", collect(&r.Insecure, registryHost), "allow plain HTTP and unverified TLS for a registry or subnet; repeatable"},
		{"certs-dir", text(), "certs-dir", "DIR", store(&r.Certs), "directory of registry certificates (default /etc/docker/certs.d)"},
		{"signature-policy", text(), "signature-policy", "FILE", store(&r.Policy), "image signature policy (default /etc/containers/policy.json)"},
		{"max-concurrent-downloads", number(), "max-concurrent-downloads", "N", parse(&r.Downloads, count), "layers that a pull downloads at once (default 3)"},
		{"max-concurrent-uploads", number(), "max-concurrent-uploads", "N", parse(&r.Uploads, count), "layers that a push uploads at once (default 5)"},
		{"max-download-attempts", number(), "max-download-attempts", "N", parse(&r.Attempts, count), "attempts for each registry request (default 5)"},
		{"proxies", object(), "", "", c.addProxy, ""},
		{"", nil, "http-proxy", "URL", c.proxyFlag("http-proxy"), "proxy for HTTP requests to registries"},
		{"", nil, "https-proxy", "URL", c.proxyFlag("https-proxy"), "proxy for HTTPS requests to registries"},
		{"", nil, "no-proxy", "HOSTS", c.proxyFlag("no-proxy"), "comma-separated hosts to reach without a proxy"},
	}
}
