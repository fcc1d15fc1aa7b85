package project

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhatTwoGroupsShare(t *testing.T) {
	directory := func(source, data string) Service {
		mounts := fmt.Appendf(nil, `[{"type": "bind", "source": %q}]`, source)
		return Service{Data: []string{data}, Definition: Definition{"volumes": mounts}}
	}
	volume := func(name, options, device string) Service {
		text := fmt.Appendf(nil, `{"name": %q, "driver_opts": {"o": %q, "device": %q}}`, name, options, device)
		return Service{Data: []string{volumePrefix + name}, Resources: Resources{"volumes": {"data": text}}}
	}
	relative, anonymous := directory("./"+FilesDir+"/project/db", "./db"), Service{Data: []string{AnonymousVolume("db", "/data")}}
	nfs := volume("a", "rw,addr=nas,soft", ":/export/shop")
	for name, c := range map[string]struct {
		s, writer              Service
		onOneNode, onDifferent bool
	}{
		"a relative directory": {relative, relative, false, false},
		"an anonymous volume":  {anonymous, anonymous, false, false},
		"a directory inside":   {directory("/srv/shop/copy", "/srv/shop/copy"), directory("/srv/shop", "/srv/shop"), true, false},
		"a directory beside":   {directory("/srv/shop2", "/srv/shop2"), directory("/srv/shop", "/srv/shop"), false, false},
		"a named volume":       {volume("a", "", ""), volume("a", "", ""), true, false},
		"another volume":       {volume("a", "", ""), volume("b", "", ""), false, false},
		"a bound volume":       {directory("/srv/shop", "/srv/shop"), volume("b", "bind", "/srv/shop"), true, false},
		"an export":            {volume("b", "", "nas:/export/shop/copy"), nfs, true, true},
		"an export around":     {volume("b", "addr=nas", ":/export"), nfs, true, true},
		"another server":       {volume("b", "addr=nas2", ":/export/shop"), nfs, false, false},
		"a share":              {volume("a", "", "//nas/shop"), volume("b", "", "//nas/shop/"), true, true},
	} {
		require.Equal(t, c.onOneNode, c.s.SharedAcrossGroups(c.writer, true) != "", name)
		require.Equal(t, c.onDifferent, c.s.SharedAcrossGroups(c.writer, false) != "", name)
	}
}
