package api

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheParameterTagWins(t *testing.T) {
	digest := "sha256:" + strings.Repeat("a", 64)
	for _, c := range []struct{ name, tag, want string }{
		{"app:1", "", "app:1"},
		{"app:1", "2", "app:2"},
		{"host:5000/app", "2", "host:5000/app:2"},
		{"host:5000/app:2", "2", "host:5000/app:2"},
		{"app:1@" + digest, digest, "app@" + digest},
		{"app:1@" + digest, "2", "app:2@" + digest},
	} {
		r := httptest.NewRequest("POST", "/images/create?tag="+c.tag, nil)
		require.Equal(t, c.want, withTag(r, c.name))
		_, err := newTag(r, c.name)
		require.Equal(t, strings.Contains(c.want, "@"), err != nil, c.want)
	}
}
