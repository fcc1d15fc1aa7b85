package vm

import (
	"cmp"
	"fmt"
)

// HostAddress is where a guest finds Config.Servers.
const HostAddress = "10.0.2.100"

func (c Config) network() []string {
	if c.Network != nil {
		return c.Network
	}
	return []string{"-nic", c.nic()}
}

// nic returns the value of QEMU's -nic option.
func (c Config) nic() string {
	nic := fmt.Sprintf("user,model=%s,hostfwd=tcp:127.0.0.1:%d-%s:22", cmp.Or(c.NICModel, "virtio-net-pci"), c.SSHPort, c.Address)
	if c.Restrict || c.Metadata != 0 {
		nic += ",restrict=on"
	}
	if c.Lease != "" {
		nic += ",dhcpstart=" + c.Lease
	}
	for guest, host := range c.Ports {
		nic += fmt.Sprintf(",hostfwd=tcp:127.0.0.1:%d-%s:%d", host, c.Address, guest)
	}
	for guest, host := range c.Servers {
		nic += forward(HostAddress, guest, host)
	}
	if c.Metadata != 0 {
		nic += ",net=169.0.0.0/8" + forward("169.254.169.254", 80, c.Metadata)
	}
	return nic
}

// forward connects the guest to a port of the host. QEMU's own guestfwd to a TCP port carries
// one connection in the VM's lifetime, whereas a command is started for each. Unlike nc, socat
// passes a close on in both directions. Its messages are discarded because its standard error
// is the connection too.
func forward(address string, guest, host int) string {
	return Forward(fmt.Sprint(address, ":", guest), fmt.Sprint("127.0.0.1:", host))
}

// Forward returns the end of a -nic option that leads the guest's connections from one ADDRESS:PORT to another, of the host.
func Forward(dialed, target string) string {
	return fmt.Sprintf(",guestfwd=tcp:%s-cmd:socat -lf /dev/null -t 600 FD:0,,shut-down TCP:%s", dialed, target)
}
