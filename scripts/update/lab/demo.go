package lab

import "strings"

// Demo lets a node update itself once and survive a broken release, and checks each step.
func (l *Lab) Demo() *Node {
	n := l.DemoNode()
	l.step("Publishing 1.1.0; from here on the node acts by itself")
	l.Promote("1.1.0")
	l.DemoUpdate(n)
	l.step("Publishing 1.2.0, in which the container engine does not start")
	l.show(l.Add("1.2.0", "1.1.0", Breaking("boxd.service")))
	l.Promote("1.2.0")
	l.show(n.Expect(`this version is not healthy: rebooting into the previous one`))
	n.Blessed("1.1.0")
	l.step("The node is back on 1.1.0, says why, and does not try again")
	l.show(n.Await("updatectl status", `(?s)idle: 1\.2\.0 was rejected.*rejected +1\.2\.0: .*boxd`))
	l.show(n.CheckData())
	return n
}

// DemoNode returns a node that runs 1.0.0 and has data. The repository has 1.1.0, on no channel.
func (l *Lab) DemoNode() *Node {
	l.step("Building 1.0.0 and booting a node with it")
	n := l.Start(l.Disk("1.0.0"))
	added := l.Add("1.1.0", "1.0.0", Files{"usr/share/corebox/news": "A small change.\n"})
	n.Blessed("1.0.0")
	l.step("Storing a key in kvd and starting a container with a volume")
	n.AddData()
	l.show(n.Await("box ps; updatectl status", "up to date"))
	l.step("The repository has 1.1.0, and does not offer it yet")
	l.show(added)
	return n
}

// DemoUpdate waits until the node of DemoNode has updated itself. It sends the updater no request before the reboot.
func (l *Lab) DemoUpdate(n *Node) {
	l.show(n.Expect(`Broadcast message from updated: This node reboots into corebox 1\.1\.0.*status'\.`))
	n.Blessed("1.1.0")
	l.show(n.Await("updatectl history", `(?s)slot B, from a delta.*1\.1\.0 +completed`))
	l.step("1.1.0 passed the health gate; the key and the container's file are intact")
	l.show(n.CheckData())
}

func (l *Lab) step(text string) { l.t.Logf("\n== %s", text) }

func (l *Lab) show(output string) { l.t.Logf("   %s", strings.ReplaceAll(output, "\n", "\n   ")) }
