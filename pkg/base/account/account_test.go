package account

import (
	"errors"
	"io/fs"
	"slices"
	"testing"
	"testing/fstest"
	"time"
)

func etc(files map[string]string) fs.FS {
	m := fstest.MapFS{}
	for name, text := range files {
		m["etc/"+name] = &fstest.MapFile{Data: []byte(text)}
	}
	return m
}

func TestRead(t *testing.T) {
	db, err := Read(etc(map[string]string{
		"passwd": "root:x:0:0:root:/root:/usr/bin/sh\n" +
			"# a remark:x:1:1:::\nbroken line\nbad:x:-1:0::/:/bin/sh\nhuge:x:4294967296:0::/:/bin/sh\n" +
			"core:x:1000:1000:The Core:/home/core:", // no newline at the end
		"group": "root:x:0:\nwheel:x:27:core,root\ncore:x:1000:core\nempty:x:5:\nadm:x:4:,core,\n",
	}))
	if err != nil {
		t.Fatal(err)
	}
	core, err := db.Find("core")
	if want := (User{"core", 1000, 1000, "The Core", "/home/core", "/bin/sh"}); err != nil || core != want {
		t.Errorf("Find(core) = %+v, %v", core, err)
	}
	if len(db.Users) != 2 {
		t.Errorf("users: %+v", db.Users)
	}
	if got := db.GroupsOf(core); !slices.Equal(got, []uint32{1000, 27, 4}) {
		t.Errorf("GroupsOf(core) = %d", got)
	}
	if _, err := db.Find("bad"); !errors.Is(err, ErrUnknown) {
		t.Errorf("Find(bad): %v", err)
	}
	if u, err := db.FindUID(0); err != nil || u.Name != "root" {
		t.Errorf("FindUID(0) = %+v, %v", u, err)
	}
	if _, err := Read(etc(nil)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Read without files: %v", err)
	}
}

func TestSecret(t *testing.T) {
	text := "root:!:::::::\ncore:$y$abc:20000:0:90:7:14:30000:\nold:*:0:0:99999:7:::keep\n"
	secrets, err := ReadSecrets(etc(map[string]string{"shadow": text}))
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range secrets {
		if got := s.Replace(text); got != text {
			t.Errorf("writing %s back changed the file:\n%s", s.Name, got)
		}
	}
	core := FindSecret(secrets, "core")
	core.Hash = "$y$new"
	if got, want := core.Replace(text), "root:!:::::::\ncore:$y$new:20000:0:90:7:14:30000:\nold:*:0:0:99999:7:::keep\n"; got != want {
		t.Errorf("Replace gave\n%s", got)
	}
	if got := FindSecret(secrets, "new").Replace("root:!:::::::"); got != "root:!:::::::\nnew:!:::::::\n" {
		t.Errorf("Replace of a new user gave %q", got)
	}
	for hash, want := range map[string]bool{"$y$abc": true, "!$y$abc": false, "*": false, "!": false, "": false, "x": false} {
		if (Secret{Hash: hash}).HasPassword() != want {
			t.Errorf("HasPassword of %q is %t", hash, !want)
		}
	}
}

func TestAge(t *testing.T) {
	core := Secret{Changed: 20000, Max: 90, Warn: 7, Grace: 14, Expires: 30000}
	for _, test := range []struct {
		secret Secret
		day    int
		state  PasswordState
		left   int
		closed bool
	}{
		{core, 20000, PasswordFresh, -1, false},
		{core, 20083, PasswordFresh, 7, false},
		{core, 20090, PasswordFresh, 0, false},
		{core, 20091, PasswordMustChange, -1, false},
		{core, 20104, PasswordMustChange, -1, false},
		{core, 20105, PasswordTooOld, -1, false},
		{core, 30000, PasswordTooOld, -1, true},
		{Secret{Changed: 0, Max: -1, Expires: -1}, 20000, PasswordMustChange, -1, false},
		{Secret{Changed: -1, Max: 90, Expires: -1}, 20000, PasswordFresh, -1, false},
		{Secret{Changed: 1, Max: 99999, Expires: -1}, 20000, PasswordFresh, -1, false},
		{Secret{Changed: 1, Max: 10, Grace: -1, Expires: -1}, 20000, PasswordMustChange, -1, false},
	} {
		now := time.Unix(int64(test.day)*86400+3600, 0)
		if state, left := test.secret.Password(now); state != test.state || left != test.left {
			t.Errorf("%+v on day %d: state %d, %d days left", test.secret, test.day, state, left)
		}
		if test.secret.Closed(now) != test.closed {
			t.Errorf("%+v on day %d: closed is %t", test.secret, test.day, !test.closed)
		}
	}
}

func FuzzShadow(f *testing.F) {
	f.Add("core:$y$abc:20000:0:90:7:14:30000:\n", "core")
	f.Add("core:!:-1:::x:::\n\n::::::::", "root")
	f.Fuzz(func(t *testing.T, text, name string) {
		secrets, err := ReadSecrets(etc(map[string]string{"shadow": text}))
		if err != nil {
			t.Fatal(err)
		}
		if len(secrets) == 0 {
			return
		}
		again, err := ReadSecrets(etc(map[string]string{"shadow": secrets[0].Replace(text)}))
		if err != nil || len(again) < 1 || again[0] != secrets[0] {
			t.Errorf("%+v was read back as %+v, %v", secrets[0], again, err)
		}
	})
}
