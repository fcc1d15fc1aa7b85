package boot

import (
	"crypto/sha256"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/live"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
)

func TestAReleaseInTheInitramfs(t *testing.T) {
	i := newInitramfs(t)
	require.NoError(t, disktest.MakeSlot(live.CarriedDir+live.Dir, "1"))
	r, err := disktest.ReadSlot(live.CarriedDir + live.Dir)
	require.NoError(t, err)
	i.options.Root = r.RootHash
	i.Write(live.ManifestFile, string(live.Manifest{Version: "1", RootSize: int64(len(r.Root)), UKISize: int64(len(r.UKI)), UKISum: sha256.Sum256(r.UKI)}.Encode()))
	l := liveBoot{boot: i.boot}
	require.NoError(t, l.createFiles())
	require.ErrorContains(t, l.takeCarried(), "incomplete")

	i.Write(live.CarriedDir+live.ESPDir+"/corebox-seed/meta-data", "{}")
	i.Write(live.CarriedDir+"/run/systemd/system/a.timer", "[Timer]")
	require.NoError(t, l.takeCarried())
	require.Equal(t, "[Timer]", i.Read("/run/systemd/system/a.timer"))

	i.Write(live.CarriedDir+live.Dir+"/"+live.Root, string(r.Root[:4096]))
	require.ErrorContains(t, l.takeCarried(), live.Root)
}
