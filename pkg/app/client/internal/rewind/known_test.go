package rewind

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestWhatASnapshotMayChange(t *testing.T) {
	const text = `{"name": "db", "definition": {"image": "host:5000/pg@sha256:1", "user": "70"}, "images": [{"pinned": "host:5000/pg@sha256:1"}],
		"files": [{"path": "run.sh", "data": "AAAA"}], "resources": {"volumes": {"data": {"name": "shop_data"}}}}`
	decode := func(text string) (s project.Service) {
		require.NoError(t, json.Unmarshal([]byte(text), &s))
		return s
	}
	known := Known{decode(strings.ReplaceAll(text, "70", "71")), decode(text)}
	for _, c := range []struct{ from, to, want string }{
		{"sha256:1", "sha256:2", ""},
		{"70", "71", ""},
		{`"image": "host`, `"image": "other`, "image"},
		{`"pinned": "host`, `"pinned": "other`, "image"},
		{`"user": "70"`, `"privileged": true`, "privileged user"},
		{"AAAA", "BBBB", "its files, volumes, networks or secrets"},
		{"shop_data", "blog_data", "its files, volumes, networks or secrets"},
		{`"db"`, `"added"`, "the whole service"},
	} {
		require.Equal(t, c.want, strings.Join(known.Unknown(decode(strings.ReplaceAll(text, c.from, c.to))), " "), c)
	}
}
