package project

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestASettingNamesATargetOnlyAsAWholePath(t *testing.T) {
	for value, want := range map[string]string{
		"/db": "/db", "/db/files": "/db", "--dir=/db -v": "/db", "sqlite:///db/rows": "/db", "/db2": "", "/var/db": "", "UTC": "",
	} {
		s := Service{Definition: Definition{"volumes": []byte(`[{"target":"/db/"}]`), "environment": []byte(`{"A":"` + value + `"}`)}}
		require.Equal(t, want, s.Outlined().Summary().NamedTargets, value)
	}
}
