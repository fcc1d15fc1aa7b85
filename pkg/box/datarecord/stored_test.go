package datarecord

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
)

func TestTheFileOfRelease080IsARecord(t *testing.T) {
	l := projectdir.Local{Root: t.TempDir(), Group: "shop"}
	read, err := ReadWithDebt(l, "db")
	require.NoError(t, err)
	require.Zero(t, read)

	write(t, l.Root, "/var/lib/corebox/compose/shop/places.db", `{"disks":{"/var/mnt/data/db":"/var/mnt/data"}}`)
	read, err = ReadWithDebt(l, "db")
	require.NoError(t, err)
	want := onDisk
	want.Target = ""
	require.Equal(t, record("", want), read)

	write(t, l.Root, DebtsFile, "{")
	read, err = ReadWithDebt(l, "db")
	require.ErrorContains(t, err, "owed.json")
	require.Equal(t, record("", want), read)
}
