package owner

import "testing"

func TestNames(t *testing.T) {
	var names Names
	for range 2 {
		if got := names.User(0); got != "root" {
			t.Errorf("User(0) = %s", got)
		}
		if got := names.Group(0); got != "root" {
			t.Errorf("Group(0) = %s", got)
		}
		if got := names.User(4_123_456_789); got != "4123456789" {
			t.Errorf("User of nobody's number = %s", got)
		}
	}
}

func TestParse(t *testing.T) {
	for _, test := range []struct {
		text     string
		uid, gid uint32
	}{
		{"root", 0, None}, {"root:root", 0, 0}, {"root:", 0, 0}, {":root", None, 0},
		{"12345", 12345, None}, {"12345:6", 12345, 6}, {"+7:+8", 7, 8}, {"", None, None}, {":", None, None},
	} {
		uid, gid, err := Parse(test.text)
		if err != nil || uid != test.uid || gid != test.gid {
			t.Errorf("Parse(%s) = %d, %d, %v", test.text, uid, gid, err)
		}
	}
	for _, text := range []string{"no-such-user", "root:no-such-group", "4123456789:", "-1"} {
		if uid, gid, err := Parse(text); err == nil {
			t.Errorf("Parse(%s) = %d, %d", text, uid, gid)
		}
	}
}
