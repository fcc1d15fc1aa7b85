package layout

const (
	// Notifications has the webhook, whose URL is a credential, and what was sent to it.
	Notifications = Secrets + "notifications/"
	// NoAlerts exists while the owner has neither set up notifications nor declined them. It tells that to
	// the roles that cannot read the settings. Everybody reads it; replicas write it.
	NoAlerts = Root + "no-alerts"
	// Reboots + NODE is the ID of a boot that has ended in a planned reboot, under a lease.
	// Everybody reads it; a node writes its own.
	Reboots = Root + "reboots/"
)
