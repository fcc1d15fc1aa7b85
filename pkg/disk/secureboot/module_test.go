package secureboot_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/extension"
	"github.com/corebox-os/corebox/pkg/disk/secureboot"
	"github.com/corebox-os/corebox/pkg/disk/uki"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
)

func TestSignUKISignsModules(t *testing.T) {
	need.Programs(t, "openssl")
	o, module := newOwner(t, secureboot.KeyOptions{}), []byte("a module")
	image, err := uki.Build(disktest.Program("stub"), []uki.Section{
		{Name: ".osrel", Data: []byte(secureboot.Supported + "\n")}, {Name: ".cmdline", Data: []byte("quiet")},
		{Name: ".linux", Data: disktest.Program("linux")}, {Name: ".modsig", Data: fmt.Appendf(nil, "%x \n", sha256.Sum256(module))},
	})
	require.NoError(t, err)
	signed, err := o.SignUKI(image, secureboot.SignOptions{})
	require.NoError(t, err)
	again, err := o.SignUKI(signed, secureboot.SignOptions{})
	require.NoError(t, err)
	require.Equal(t, signed, again)

	section, err := uki.Read(bytes.NewReader(signed), ".modsig")
	require.NoError(t, err)
	signatures, err := extension.ParseSignatures(section)
	require.NoError(t, err)
	require.Len(t, signatures, 1)
	rest, isMarked := bytes.CutSuffix(signatures[0].Trailer, []byte("~Module signature appended~\n"))
	require.True(t, isMarked)
	message, description := rest[:len(rest)-12], rest[len(rest)-12:]
	require.Equal(t, binary.BigEndian.AppendUint32([]byte("\x00\x00\x02\x00\x00\x00\x00\x00"), uint32(len(message))), description)
	verify := func(content []byte) error {
		return exec.Command("openssl", "cms", "-verify", "-binary", "-inform", "DER", "-in", write(t, message), "-content", write(t, content),
			"-nointern", "-certfile", o.file("db.crt"), "-noverify").Run()
	}
	require.NoError(t, verify(module))
	require.Error(t, verify([]byte("another module")))
}
