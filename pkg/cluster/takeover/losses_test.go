package takeover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/netplan"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestAMirrorGoesWithAConfig(t *testing.T) {
	const butane = "variant: fcos\nversion: 1.5.0\n"
	for given, want := range map[string]string{
		"":                               "sdb []",
		"#cloud-config\nhostname: a":     "sdb []",
		"#!/bin/sh\ntrue":                "sdb []",
		butane:                           "sdb []",
		dataDisk:                         "the config decides",
		string(mirrorConfig("/dev/sdb")): " []",
	} {
		half := disk{Size: 8 << 30, Volumes: []string{"md0"}, Redundant: []string{"md0"}}
		all := []disk{half, half}
		all[0].Path, all[1].Path = "sda", "sdb"
		o := order{Disk: all[0], Wiped: all[1:]}
		if given != "" {
			o.Request.Config = []byte(given)
		}
		o.takeMirror(all, needs{})
		require.Contains(t, fmt.Sprint(o.Mirror, " ", o.Warnings), want, given)
	}
	c := config.Load("", config.WithVendorData(nil, mirrorConfig("/dev/sdb")), config.Options{}, new(document.Report))
	require.Equal(t, []config.MirrorDisk{{Device: config.BootDisk}, {Device: "/dev/sdb"}}, c.Mirror.Disks)
}

// The kexec of a rented server swaps the names of its disks, so the mirror has to follow the second one.
func TestTheSeedNamesTheSecondDiskOfAMirror(t *testing.T) {
	r := newRented(t)
	r.sh(`mkdir -p sys/class/block/md0/slaves/vd1 sys/class/block/md0/slaves/vd2 sys/class/block/md0/md
		cd sys/class/block/md0; echo 9:0 >dev; echo raid1 >md/level`)
	r.afterKexec = "mkdir -p dev/disk/by-path; ln -s ../../vd2 dev/disk/by-path/first; ln -s ../../vd1 dev/disk/by-path/second"
	require.Regexp(t, `(?s)mirror .*reboots once more.*<nil>$`, r.install(Installation{Request: Request{Wipe: []string{"vd2"}}}))
	need.Programs(t, "mtype")
	require.Equal(t, string(mirrorConfig("/dev/disk/by-path/second")), r.sh("mtype -i disk1@@1M ::corebox-seed/vendor-data"))
	require.Equal(t, []string{"gpt"}, r.holds())
}

func TestALiveSystemWithAnotherNetworkAsksAgain(t *testing.T) {
	r := newRented(t)
	r.network = func(h netplan.Host) (netplan.Description, error) {
		d, err := staticNetwork(h)
		d.State.Addresses = []netip.Prefix{netip.MustParsePrefix("192.0.2.5/24")}
		if r.stage == foreign {
			d.State.Routes = []netplan.Route{{Table: unix.RT_TABLE_MAIN, To: netip.MustParsePrefix("0.0.0.0/0"), Via: netip.MustParseAddr("192.0.2.1")}}
		}
		return d, err
	}
	r.declinesOnly = "Erase the old system all the same?"
	const warning = "(?s)warning: the old system had the default route via 192.0.2.1"
	const refusal = warning + ".*would lack the default route via 192.0.2.1; nothing was erased"
	require.Regexp(t, refusal, r.install(Installation{}))
	require.Regexp(t, refusal, r.install(Installation{}), "when it is repeated")
	require.Equal(t, []string{"old1", "old2"}, r.holds())
	_, err := os.Readlink(r.path(decisionLink))
	require.ErrorIs(t, err, os.ErrNotExist, "the timer must still lead back")
	r.declinesOnly = ""
	require.Regexp(t, warning+".*<nil>$", r.install(Installation{}))
}

func TestYesErasesNoServerThatWouldLoseAnAddress(t *testing.T) {
	r := newRented(t)
	r.network = func(h netplan.Host) (netplan.Description, error) {
		d, err := staticNetwork(h)
		d.State.Addresses = []netip.Prefix{netip.MustParsePrefix("192.0.2.5/24")}
		if r.stage == foreign {
			d.State.Addresses = append(d.State.Addresses, netip.MustParsePrefix("2001:db8::5/64"))
		}
		return d, err
	}
	for range 2 {
		require.Contains(t, r.install(Installation{IsUnattended: true}), "would lack the address 2001:db8::5/64; nothing was erased")
	}
	require.Equal(t, []string{"old1", "old2"}, r.holds())
	require.Regexp(t, "<nil>$", r.install(Installation{IsUnattended: true, AcceptsNetworkLoss: true}))
}

func TestOnlyARefusalIsBlamedOnLockdown(t *testing.T) {
	require.Contains(t, kexecCause(unix.EPERM), "lockdown")
	require.Contains(t, kexecCause(unix.EADDRNOTAVAIL), "memory")
	require.Contains(t, kexecCause(unix.EKEYREJECTED), "signed")
	require.Empty(t, kexecCause(unix.EIO))
}

func TestTheCopyOfAMirrorIsNotAwaited(t *testing.T) {
	const copying = `{"errors": ["health check 16-mirror: the mirror of the boot disk is degraded: /dev/sdb is being rebuilt (3%)"]}`
	for checks, want := range map[string]string{
		copying:                           "true <nil>",
		copying + `, {"errors": ["kvd"]}`: "false health check 16-mirror",
		`{"errors": ["the mirror of the boot disk is degraded: /dev/sdb has failed"]}`: "false the mirror",
	} {
		node := Login{shell: func(context.Context, string, io.Reader, ...string) ([]byte, error) {
			return []byte("[" + checks + "]"), errors.New("exit status 1")
		}}
		synctest.Test(t, func(t *testing.T) { require.Contains(t, fmt.Sprint(node.AwaitHealth(t.Context(), time.Minute)), want) })
	}
}
