package build

import (
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// FuzzChange reads instructions, as a commit and an import take them. The image before stays as it is.
func FuzzChange(f *testing.F) {
	for _, line := range []string{"ENV A=c", "LABEL a=c", "EXPOSE 80-82/udp", "HEALTHCHECK --retries=2 CMD true", "ONBUILD RUN x", "# nothing", `CMD ["`} {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		before := v1.Config{Env: []string{"A=b"}, Labels: map[string]string{"a": "b"}}
		Change(before, []string{line})
		if before.Env[0] != "A=b" || before.Labels["a"] != "b" {
			t.Errorf("%q has changed the image before: %+v", line, before)
		}
	})
}
