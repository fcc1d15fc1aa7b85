package takeover

// This file has what the workstation and the server agree on, besides the types of plan.go.

// Paths on the server.
const (
	helperDir    = "/run/corebox-install"
	unitDir      = "/run/systemd/system/"
	liveDir      = "/run/corebox/live"
	espDir       = liveDir + "/esp" // the installer copies it
	orderFile    = liveDir + "/order.json"
	sshdFile     = "/etc/ssh/sshd_config.d/90-install.conf"
	firewallFile = "/etc/corebox/firewall.conf"
	// refusalFile says why a boot has not applied its settings.
	refusalFile  = "/run/issue.d/50-config.issue"
	refusedCheck = "/run/corebox/health.d/06-config" // exists until the node has applied them
	// decisionLink can be made only once: by the timer, to givenUp, or by the installer, to its disks.
	decisionLink = "/run/corebox/install-decision"
	givenUp      = "given-up"
	writtenFile  = "/run/corebox/install-written"
)

// A boot is the first line of a load. Size bytes follow: the kernel, and the initramfs.
type boot struct {
	Order            order
	CommandLine      string
	KernelSize, Size int64
}
