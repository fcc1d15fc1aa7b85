package api

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheBlobsOfAnImageAreServedOneByOne(t *testing.T) {
	c := newRawClient(t)
	busybox, err := c.Images.Find("busybox")
	require.NoError(t, err)
	c.expect("GET /images/busybox/json", "", 200, "!OCIManifest")
	c.expect("GET /images/busybox/json?manifests=1", "", 200, `"OCIManifest":{`)
	c.expect("GET /blobs/"+busybox.ID.String(), "", 200, "diff_ids")
	c.expect("GET /blobs/sha256:"+strings.Repeat("0", 64), "", 404, "No such blob")
	c.expect("GET /blobs/sha256:..%2F..%2Fimages.db", "", 400, "invalid digest")
}
