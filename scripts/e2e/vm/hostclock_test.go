//go:build full

package vm_test

// followsHostClock has the PTP clock of the network card stand for Azure's. The VM does not claim to
// be on Azure, because it has no mock of Azure's services.
func (n *node) followsHostClock() {
	n.t.Helper()
	n.eventually(`cd /run/systemd
mkdir -p system/corebox-host-clock.socket.d timesyncd.conf.d
printf '[Unit]\nConditionFirmware=\n' >system/corebox-host-clock.socket.d/test.conf
printf '[Time]\nFallbackNTP=127.0.0.123\n' >timesyncd.conf.d/test.conf
ln -sf ptp0 /dev/ptp_hyperv
systemctl daemon-reload
systemctl start corebox-host-clock.socket
date +%s >/run/before
date -s @$(($(date +%s) + 864000))
systemctl restart systemd-timesyncd`, "")
	n.eventually(`journalctl -o cat -u corebox-host-clock -u systemd-timesyncd
test $(date +%s) -lt $(($(cat /run/before) + 86400))`, `Contacted time server 127\.0\.0\.123`)
	n.eventually("systemctl show -P ActiveState corebox-host-clock.service", "^inactive$")
}
