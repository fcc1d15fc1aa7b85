package agent

import (
	"os"
	"testing"
)

func TestRepair(t *testing.T) {
	for name, test := range map[string]struct {
		change func(path string) error
		want   string
	}{
		"complete": {func(path string) error { return os.WriteFile(path, []byte("new"), 0o600) }, "new"},
		"empty":    {func(path string) error { return os.Truncate(path, 0) }, "old"},
		"missing":  {os.Remove, "old"},
	} {
		dir := t.TempDir()
		key, certificate, archive := dir+"/a.key", dir+"/a.crt", dir+"/copy"
		for _, err := range []error{
			write(key, []byte("old"), 0o600), write(certificate, []byte("old"), 0o600), save(archive, dir+"/a.*"),
			write(key, []byte("new"), 0o600), test.change(certificate), repair(archive), repair(archive),
		} {
			if err != nil {
				t.Fatal(err)
			}
		}
		if readText(key) != test.want || readText(certificate) != test.want || exists(archive) {
			t.Errorf("%s: the key is %q, and the certificate %q", name, readText(key), readText(certificate))
		}
	}
}
