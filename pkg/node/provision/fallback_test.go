package provision

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/boot/etc"
)

func TestTheRecordsFollowAFallback(t *testing.T) {
	own := oneFile("/etc/own", "old")
	n := groupNode(t, own)
	start := func(slot string) bool {
		restored, _ := etc.Store(n.path(string(etc.Default))).Prepare(etc.Boot{Slot: slot, Defaults: n.path("/etc"), Imports: t.TempDir()})
		n.must(n.Boot(t.Context()))
		return restored
	}
	same, outside := oneFile("/etc/same", "same"), oneFile("/var/outside", "new")
	n.must(n.setGroups("web", appended("/etc/web", "old"), "same", same, "gone", oneFile("/etc/gone", "old")))
	start("a")
	start("b")
	n.must(etc.Copy(n.path("/saved"), n.path("/etc"))) // the test has no overlay
	n.must(n.apply(butane+oneFile("/etc/own", "new"), 0))
	n.must(n.setGroups("web", appended("/etc/web", "new"), "gone", "", "outside", outside,
		"added", "storage: {files: [{path: /etc/added, contents: {inline: a}}, {path: /var/added, contents: {inline: a}}]}"))
	n.must(os.RemoveAll(n.path("/etc")))
	n.must(os.Rename(n.path("/saved"), n.path("/etc")))
	require.True(t, start("a"))

	text, err := n.Document()
	require.NoError(t, err)
	require.Equal(t, butane+own, string(text))
	held, err := n.RevertGroups(nil)
	require.NoError(t, err)
	undone := incomplete("")
	require.Equal(t, map[string]string{"same": same, "outside": outside, "web": undone, "gone": undone, "added": undone}, held)
	n.must(n.setGroups("web", appended("/etc/web", "new"), "gone", "", "added", ""))
	n.expect("/etc/web", "<new", "/etc/gone", "absent", "/var/added", "absent", presentEtc+recordsName, "absent")
	require.Equal(t, "project+3+", incomplete("project+3"))
}
