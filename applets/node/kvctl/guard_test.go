package kvctl

import "testing"

func TestWhichRangesSweepTheClustersKeys(t *testing.T) {
	for _, test := range []struct {
		key, end string
		want     bool
	}{
		{"\x00", "\x00", true},
		{"/", "0", true},
		{"/corebox", "/coreboy", true},
		{"/corebox/cluster", "/corebox/clustes", true},
		{"/a", "/corebox/cluster/g", true},
		{"/corebox/cluster/trust", "/d", true},
		{"/corebox/cluster/trust", "\x00", true},
		{"/corebox/cluster/trust", "", false},
		{"/corebox/cluster/", "/corebox/cluster0", false},
		{"/corebox/cluster/groups/", "/corebox/cluster/groups0", false},
		{"/a", "/corebox/cluster/", false},
		{"/corebox/cluster0", "\x00", false},
		{"/app/", "/app0", false},
	} {
		if got := sweepsClusterKeys(test.key, test.end); got != test.want {
			t.Errorf("%q to %q: got %t", test.key, test.end, got)
		}
	}
}
