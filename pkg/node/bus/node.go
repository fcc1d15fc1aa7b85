package bus

import (
	"cmp"
	"io/fs"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/login/become"
)

const (
	systemdName  = "org.freedesktop.systemd1"
	networkName  = "org.freedesktop.network1"
	timesyncName = "org.freedesktop.timesync1"
)

// ForNode returns the bus of a node. root has etc/passwd, etc/group and etc/sudoers.
func ForNode(root fs.FS, log *logrus.Logger) *Bus {
	access := func(uid uint32) Access { return cmp.Or(nodeAccess(root, uid), Access{Reader: true}) }
	return New(access, []string{systemdName, networkName, timesyncName}, log)
}

// nodeAccess returns the rights of those to whom sudo allows everything, and of systemd's own services.
func nodeAccess(root fs.FS, uid uint32) Access {
	if uid == 0 {
		return Access{Admin: true}
	}
	db, err := account.Read(root)
	if err != nil {
		return Access{}
	}
	user, err := db.FindUID(uid)
	switch {
	case err != nil:
		return Access{}
	case user.Name == "systemd-network":
		return Access{Name: networkName}
	case user.Name == "systemd-timesync":
		return Access{Name: timesyncName}
	}
	return Access{Admin: become.IsAdministrator(root, "wheel", db, user)}
}
