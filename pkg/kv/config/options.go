package config

import "time"

// An Option is one flag. Its name is also the key in the file and, in capitals behind KVD_
// or ETCD_, the variable in the environment.
type Option struct {
	Name  string
	value any // where it is kept in the Config
	Help  string
	Moot  string // why it has no effect; empty when it has one
}

// Options lists all options, in the order in which help shows them.
func Options() []Option { return options(defaults()) }

func options(c *Config) []Option {
	return append([]Option{
		{"name", &c.Name, "member name", ""},
		{"data-dir", &c.Dir, "data directory (default: NAME.etcd)", ""},
		{"wal-dir", &c.LogDir, "separate directory for the write-ahead log (WAL)", ""},
		{"heartbeat-interval", (*milliseconds)(&c.Heartbeat), "heartbeat interval in milliseconds", ""},
		{"election-timeout", (*milliseconds)(&c.Election), "election timeout in milliseconds", ""},
		{"quota-backend-bytes", &c.Quota, "raise NOSPACE when the database reaches this size; 0 is 2 GiB, -1 no limit", ""},
		{"quota-memory-bytes", &c.MemoryQuota, "raise NOSPACE when keys and history take this much memory without their values; 0 is nearly half of the RAM or cgroup limit, -1 no limit", ""},
		{"value-cache-bytes", &c.ValueCache, "keep this much of the values in memory, half for those up to 512 bytes; 0 follows from quota-memory-bytes", ""},
		{"memory-mlock", &c.LockMemory, "lock memory to prevent swapping", ""},
		{"config-file", &c.File, "YAML config file; flags and environment variables are then ignored", ""},

		{"listen-client-urls", &c.ListenClient, "URLs to listen on for clients: http://, https:// or unix://", ""},
		{"listen-client-http-urls", &c.ListenHTTP, "URLs to listen on for HTTP clients; listen-client-urls then serves only gRPC", ""},
		{"listen-peer-urls", &c.ListenPeer, "URLs to listen on for peers", ""},
		{"listen-metrics-urls", &c.ListenMetrics, "additional URLs for /metrics and /health", ""},
		{"advertise-client-urls", &c.AdvertiseClient, "client URLs to advertise", ""},
		{"initial-advertise-peer-urls", &c.AdvertisePeer, "peer URLs to advertise", ""},
		{"socket-reuse-port", &c.ReusePort, "set SO_REUSEPORT on listeners", ""},

		{"initial-cluster", &c.InitialCluster, "initial members of a new cluster, as NAME=URL,...", ""},
		{"initial-cluster-state", &c.ClusterState, "'new', or 'existing' for a member that was added to a cluster", ""},
		{"initial-cluster-token", &c.ClusterToken, "token that distinguishes clusters bootstrapped at the same addresses", ""},
		{"force-new-cluster", &c.ForceNewCluster, "keep the data and force a new single-member cluster", ""},
		{"strict-reconfig-check", &c.StrictReconfig, "reject membership changes that would lose quorum", ""},
		{"max-learners", &c.MaxLearners, "maximum number of learners", ""},
		{"voters", &c.Voters, "number of voters to maintain; other members are learners that replace a failed voter", ""},
		{"replace-voter-after", &c.ReplaceVoterAfter, "time without a heartbeat after which a learner replaces a voter", ""},
		{"corrupt-check-time", &c.CorruptCheck, "interval for verifying the database and comparing it between members; 0 disables", ""},
		{"auto-compaction-mode", &c.CompactionMode, "unit of auto-compaction-retention: 'periodic' or 'revision'", ""},
		{"auto-compaction-retention", &c.CompactionRetention, "history to retain, as a duration (5m) or a number of revisions; 0 keeps all", ""},
		{"initial-compaction-retention", &c.InitialRetention, "history that a new cluster retains when auto-compaction-retention is not set; 0 keeps all", ""},
		{"auto-defrag-threshold-bytes", &c.DefragmentAbove, "defragment when this much of the database, and two thirds of it, is unused; 0 disables", ""},

		{"backup-url", &c.Backup.URL, "directory or s3://BUCKET/PREFIX for continuous backups, or none", ""},
		{"default-backup-url", &c.Backup.DefaultURL, "backup-url when that is not set", ""},
		{"backup-recipients", &c.Backup.Recipients, "age public keys to encrypt backups to; required for a bucket", ""},
		{"backup-interval", &c.Backup.Interval, "interval between snapshots", ""},
		{"backup-log-interval", &c.Backup.LogInterval, "interval between uploads of the log", ""},
		{"backup-retention", &c.Backup.Retention, "how far back a restore stays possible; 0 keeps all", ""},

		{"discovery", &c.Discovery.URL, "v2 discovery URL for bootstrapping the cluster", ""},
		{"discovery-proxy", &c.Discovery.Proxy, "HTTP proxy for v2 discovery", ""},
		{"discovery-endpoints", &c.Discovery.Endpoints, "v3 discovery service endpoints for bootstrapping the cluster", ""},
		{"discovery-token", &c.Discovery.Token, "v3 discovery token", ""},
		{"discovery-dial-timeout", &c.Discovery.Dial, "dial timeout for the discovery service", ""},
		{"discovery-request-timeout", &c.Discovery.Request, "request timeout for the discovery service", ""},
		{"discovery-keepalive-time", &c.Discovery.Keepalive, "keepalive interval for the discovery service (gRPC raises it to 10s; 0 disables)", ""},
		{"discovery-keepalive-timeout", &c.Discovery.KeepaliveExpire, "keepalive timeout for the discovery service", ""},
		{"discovery-insecure-transport", &c.Discovery.Insecure, "connect to the discovery service without TLS", ""},
		{"discovery-insecure-skip-tls-verify", &c.Discovery.SkipVerify, "skip verifying the discovery service's certificate (for tests only)", ""},
		{"discovery-cert", &c.Discovery.Cert, "client certificate for the discovery service", ""},
		{"discovery-key", &c.Discovery.Key, "private key of discovery-cert", ""},
		{"discovery-cacert", &c.Discovery.CA, "CA bundle for verifying the discovery service", ""},
		{"discovery-user", &c.Discovery.User, "NAME[:PASSWORD] for the discovery service", ""},
		{"discovery-password", &c.Discovery.Password, "password for the discovery service", ""},
		{"discovery-srv", &c.Discovery.Domain, "domain whose DNS SRV records list the initial members", ""},
		{"discovery-srv-name", &c.Discovery.Service, "service name suffix for DNS SRV discovery", ""},

		{"cert-file", &c.Client.Cert, "TLS server certificate for client connections", ""},
		{"key-file", &c.Client.Key, "private key of cert-file", ""},
		{"client-cert-auth", &c.Client.RequireCert, "require client certificates", ""},
		{"trusted-ca-file", &c.Client.CA, "trusted client CA", ""},
		{"client-crl-file", &c.Client.Revoked, "certificate revocation list (CRL)", ""},
		{"client-cert-allowed-cn", &c.Client.Names, "allowed common names (CN) of client certificates", ""},
		{"client-cert-allowed-hostname", &c.Client.Hosts, "allowed hostnames (SAN) of client certificates", ""},
		{"client-cert-file", &c.Client.ClientCert, "client certificate for connections to this member itself (default: cert-file)", ""},
		{"client-key-file", &c.Client.ClientKey, "private key of client-cert-file", ""},
		{"auto-tls", &c.Client.Auto, "generate a self-signed certificate for client connections", ""},
		{"peer-cert-file", &c.Peer.Cert, "TLS certificate for peer connections", ""},
		{"peer-key-file", &c.Peer.Key, "private key of peer-cert-file", ""},
		{"peer-client-cert-auth", &c.Peer.RequireCert, "require peer certificates", ""},
		{"peer-trusted-ca-file", &c.Peer.CA, "trusted client CA", ""},
		{"peer-crl-file", &c.Peer.Revoked, "certificate revocation list (CRL)", ""},
		{"peer-cert-allowed-cn", &c.Peer.Names, "allowed common names (CN) of peer certificates", ""},
		{"peer-cert-allowed-hostname", &c.Peer.Hosts, "allowed hostnames (SAN) of peer certificates", ""},
		{"peer-client-cert-file", &c.Peer.ClientCert, "client certificate for outgoing peer connections (default: peer-cert-file)", ""},
		{"peer-client-key-file", &c.Peer.ClientKey, "private key of peer-client-cert-file", ""},
		{"peer-skip-client-san-verification", &c.Peer.SkipHost, "skip checking a peer certificate's SAN against the peer's address", ""},
		{"peer-auto-tls", &c.Peer.Auto, "generate a self-signed certificate for peer connections", ""},
		{"self-signed-cert-validity", &c.SelfSignedYears, "validity of self-signed certificates in years", ""},
		{"cipher-suites", &c.CipherSuites, "allowed TLS 1.2 cipher suites", ""},
		{"tls-min-version", &c.MinVersion, "minimum TLS version: 'TLS1.2' or 'TLS1.3'", ""},
		{"tls-max-version", &c.MaxVersion, "maximum TLS version: 'TLS1.2' or 'TLS1.3'", ""},

		{"access-policy-file", &c.AccessPolicy, "JSON file that maps roles in client certificates to key prefixes; noded writes it", ""},
		{"auth-token", &c.AuthToken, "auth token type: 'simple', or 'jwt,pub-key=FILE,priv-key=FILE,sign-method=RS256,ttl=10m'", ""},
		{"auth-token-ttl", &c.TokenTTL, "idle lifetime of a simple token in seconds", ""},
		{"bcrypt-cost", &c.BcryptCost, "bcrypt cost factor for password hashes", ""},
		{"cors", &c.CORS, "allowed CORS origins", ""},
		{"host-whitelist", &c.Hosts, "allowed Host headers of HTTP requests without TLS", ""},

		{"max-txn-ops", &c.MaxTxnOps, "maximum operations per transaction", ""},
		{"max-request-bytes", &c.MaxRequestBytes, "maximum request size in bytes", ""},
		{"max-concurrent-streams", &c.MaxStreams, "maximum concurrent streams per connection", ""},
		{"grpc-keepalive-min-time", &c.KeepaliveMinTime, "minimum interval between a client's keepalive pings", ""},
		{"grpc-keepalive-interval", &c.KeepaliveInterval, "interval of keepalive pings to idle clients; 0 disables", ""},
		{"grpc-keepalive-timeout", &c.KeepaliveExpire, "close a connection whose keepalive ping times out after this long", ""},
		{"watch-progress-notify-interval", &c.WatchProgress, "interval of watch progress notifications", ""},
		{"warning-unary-request-duration", &c.SlowRequest, "log requests slower than this", ""},
		{"enable-grpc-gateway", &c.Gateway, "serve the v3 JSON gateway at /v3/", ""},
		{"enable-v2", &c.V2, "serve the etcd v2 API at /v2/", ""},

		{"enable-pprof", &c.Profile, "serve pprof profiles at /debug/pprof/", ""},
		{"metrics", &c.Metrics, "metrics detail: 'basic', or 'extensive' for gRPC latency histograms", ""},
		{"log-level", &c.LogLevel, "log level: debug, info, warn, error, panic or fatal", ""},
		{"log-format", &c.LogFormat, "log format: 'json' or 'console'", ""},
		{"log-outputs", &c.LogOutputs, "log targets: stderr, stdout, systemd/journal or file paths", ""},
		{"enable-log-rotation", &c.LogRotation, "rotate the log file by size", ""},
		{"log-rotation-config-json", &c.LogRotationConfig, "log rotation settings as JSON", ""},
		{"feature-gates", &c.Gates, "feature gates, as NAME=true,...", ""},
	}, mootOptions()...)
}

// mootOptions are taken, so that what was written for etcd works here, but change nothing.
func mootOptions() []Option {
	return []Option{
		{"snapshot-count", new(uint64), "", "state is persisted continuously"},
		{"max-snapshots", new(uint64), "", "--max-snapshots is deprecated in 3.6 and will be decommissioned in 3.8"},
		{"max-wals", new(uint64), "", "the WAL is retained as long as slow members need it"},
		{"backend-bbolt-freelist-type", new(string), "", "the freelist type is fixed"},
		{"backend-batch-interval", new(time.Duration), "", "writes are batched automatically"},
		{"backend-batch-limit", new(uint64), "", "writes are batched automatically"},
		{"bootstrap-defrag-threshold-megabytes", new(uint64), "", "Skipping defragmentation at startup: it can be done online"},
		{"compaction-batch-limit", new(int64), "", "compaction is throttled automatically"},
		{"compaction-sleep-interval", new(time.Duration), "", "compaction is throttled automatically"},
		{"initial-election-tick-advance", new(bool), "", "a single member becomes leader immediately"},
		{"pre-vote", new(bool), "", "pre-vote is always enabled"},
		{"snapshot-catchup-entries", new(uint64), "", "the log retains what slow members need"},
		{"compact-hash-check-time", new(time.Duration), "", "see corrupt-check-time"},
		{"raft-read-timeout", new(time.Duration), "", "lost peer connections are detected automatically"},
		{"raft-write-timeout", new(time.Duration), "", "lost peer connections are detected automatically"},
		{"downgrade-check-time", new(time.Duration), "", "the cluster version is negotiated when a member starts"},
		{"warning-apply-duration", new(time.Duration), "", "see warning-unary-request-duration"},
		{"v2-deprecation", fixed("write-only"), "", "--v2-deprecation is deprecated and scheduled for removal in v3.8. The default value is enforced, ignoring user input"},
		{"discovery-fallback", new(string), "", "a member exits if discovery fails"},
		{"unsafe-no-fsync", new(bool), "", "acknowledged writes are always synced to disk"},
		{"socket-reuse-address", new(bool), "", "SO_REUSEADDR is always set"},
		{"logger", new(string), "", "there is only one logger"},
		{"enable-distributed-tracing", new(bool), "", "tracing is not supported"},
		{"distributed-tracing-address", new(string), "", "tracing is not supported"},
		{"distributed-tracing-service-name", new(string), "", "tracing is not supported"},
		{"distributed-tracing-instance-id", new(string), "", "tracing is not supported"},
		{"distributed-tracing-sampling-rate", new(uint64), "", "tracing is not supported"},
	}
}

// oldGates are features that options of their own switched in etcd 3.4 to 3.6. What else was
// called --experimental-NAME is --NAME now.
func oldGates(c *Config) []Option {
	return []Option{
		{"experimental-initial-corrupt-check", gate{&c.Gates, "InitialCorruptCheck"}, "", ""},
		{"experimental-compact-hash-check-enabled", gate{&c.Gates, "CompactHashCheck"}, "", ""},
		{"experimental-enable-lease-checkpoint", gate{&c.Gates, "LeaseCheckpoint"}, "", ""},
		{"experimental-enable-lease-checkpoint-persist", gate{&c.Gates, "LeaseCheckpointPersist"}, "", ""},
		{"experimental-txn-mode-write-with-shared-buffer", gate{&c.Gates, "TxnModeWriteWithSharedBuffer"}, "", ""},
		{"experimental-stop-grpc-service-on-defrag", gate{&c.Gates, "StopGRPCServiceOnDefrag"}, "", ""},
		{"experimental-set-member-localaddr", gate{&c.Gates, "SetMemberLocalAddr"}, "", ""},
	}
}
