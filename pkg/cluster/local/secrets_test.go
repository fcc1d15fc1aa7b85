package local

import (
	"os"
	"testing"
)

func TestRedactorFindsWhatAProgramGetsOfASecret(t *testing.T) {
	for _, c := range []struct{ secret, log, want string }{
		{"plum-otter-47", "with plum-otter-47.", "with [redacted]."},
		{"DB_USER=shop\nDB_PASSWORD=plum-otter-47\n", "postgres://shop:plum-otter-47@db", "postgres://shop:[redacted]@db"},
		{"export A='plum otter' # old\r\n", "is plum otter!", "is [redacted]!"},
		{`A = "plum\"otter\$\\"`, `is plum"otter$\!`, "is [redacted]!"},
		{"A=plum #otter", "is plum #otter", "is [redacted]"},
		{"A=cGx1bQ==", "is cGx1bQ==", "is [redacted]"},
		{"A=\"first-line\nsecond-line\"", "first-line second-line", "[redacted] [redacted]"},
		{"URL=postgres://shop:plum%40otter@db/shop", "bad password plum@otter", "bad password [redacted]"},
		{"A=plum@otter&47", `u:plum%40otter&47@h?p=plum%40otter%2647 "plum@otter\u002647"`, `u:[redacted]@h?p=[redacted] "[redacted]"`},
		{"secret\nsecret-otter", "secret-otter, secret", "[redacted], [redacted]"},
		{"DEBUG=yes\nEMPTY=\n", "yes, DEBUG", "yes, DEBUG"},
	} {
		root := Root(t.TempDir())
		if err := os.MkdirAll(root.Path(SecretsDir), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(root.Path(SecretsDir+"/s"), []byte(c.secret), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := root.SecretRedactor().Replace(c.log); got != c.want {
			t.Errorf("with the secret %q: %q, want %q", c.secret, got, c.want)
		}
	}
}
