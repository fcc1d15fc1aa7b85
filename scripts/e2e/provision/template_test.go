package provision

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestATemplatesCopyWithoutUserDataSetsUpItsDisk(t *testing.T) {
	w := starter(t)(t).(*world)
	require.NoError(t, w.Do("create nocloud uuid /etc/app/app.conf=config"))
	require.NoError(t, w.nodectl("template", "--confirm", w.host("uname", "-n")))
	w.attachBlankDisk()
	w.setDrive(map[string]string{"meta-data": "instance-id: copy\npublic-keys: " + keyList([]string{"first"})})
	require.NoError(t, w.start())
	require.NotEmpty(t, w.swapID())
	require.Equal(t, content("/etc/app/app.conf", "config"), w.read("/etc/app/app.conf"))
}
