package image

import "testing"

// Earlier releases did not record who added an image.
func TestImagesOfEarlierReleasesArePinnedUnlessARegistryHasThem(t *testing.T) {
	for _, test := range []struct {
		names, digests []string
		want           bool
	}{
		{[]string{"built:latest"}, nil, true},
		{nil, nil, true},
		{[]string{"host:5000/app:1"}, []string{"host:5000/app@sha256:1"}, false},
		{nil, []string{"app@sha256:1"}, false},
		{[]string{"app:1", "ap:1"}, []string{"app@sha256:1"}, true},
	} {
		if got := (&Image{Names: test.names, Digests: test.digests}).Pinned(); got != test.want {
			t.Errorf("%q with %q: pinned is %t", test.names, test.digests, got)
		}
	}
}
