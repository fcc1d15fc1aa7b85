package boot

// openStore makes kvd listen on the network, as it does on a development image. kvd.service
// reads /etc/corebox/kvd.env after this file, so the operator's settings win.
func openStore() error {
	const (
		path     = "/run/corebox/kvd.env"
		settings = "KVD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379\nKVD_ADVERTISE_CLIENT_URLS=http://localhost:2379\n"
	)
	return writeFile(path, settings)
}
