package password

import (
	"errors"
	"strings"
	"testing"

	"github.com/go-crypt/x/yescrypt"
	"github.com/stretchr/testify/require"
)

func TestMatches(t *testing.T) {
	// Made by crypt(3) of libxcrypt 4.4.
	for hash, word := range map[string]string{
		"$y$j9T$abcdefgh12345678$5sAznj4WEIGgyua2AXu2NRSCMeWB3V6LpE45tV7hHM8":                                "secret",
		"$y$j9T$abcdefgh12345678$K2GfN4yUDxY5aeJTBZh9H5Ge7YoYSNbk4a7jEUqD9i.":                                "",
		"$6$abcdefgh$ltjgWl6579NluT/Vi1nwEvcil.G5Nbc4NiXZaNGStk8PSwGfQv72N2CKPPrVACtLtip/cZ/1GM/O6IND4WQhG.": "secret",
		"$5$rounds=1000$abcdefgh$XIppta5rT8zJUu4vAOKQXrwq9uY4Ijlz6VjyOmkx5i4":                                "secret",
	} {
		if ok, err := Matches(hash, word); !ok || err != nil {
			t.Errorf("Matches(%s, %q) = %t, %v", hash, word, ok, err)
		}
		if ok, err := Matches(hash, word+"x"); ok || err != nil {
			t.Errorf("Matches(%s, %q) = %t, %v", hash, word+"x", ok, err)
		}
	}
	for _, hash := range []string{"", "!", "*", "x", "$1$salt$hash", "$2b$05$abc"} {
		if ok, err := Matches(hash, ""); ok || !errors.Is(err, ErrUnsupported) {
			t.Errorf("Matches(%q) = %t, %v", hash, ok, err)
		}
	}
}

func TestALongerPasswordThanCryptTakesMatchesNothing(t *testing.T) {
	for length, want := range map[int]bool{MaxLength: true, MaxLength + 1: false} {
		word := strings.Repeat("x", length)
		hash, err := yescrypt.Hash([]byte(word), []byte("$y$j9T$abcdefgh12345678"))
		require.NoError(t, err)
		matches, err := Matches(string(hash), word)
		require.NoError(t, err)
		require.Equal(t, want, matches, length)
	}
}

func TestADamagedHashMatchesNothing(t *testing.T) {
	for _, hash := range []string{"$y$", "$6$"} {
		matches, err := Matches(hash, "")
		require.Error(t, err, hash)
		require.False(t, matches, hash)
	}
}

func TestHash(t *testing.T) {
	one, err := Hash("correct horse")
	if err != nil {
		t.Fatal(err)
	}
	if ok, err := Matches(one, "correct horse"); !ok || err != nil {
		t.Errorf("%s does not match its own password: %v", one, err)
	}
	if two, _ := Hash("correct horse"); two == one {
		t.Error("two hashes of one password are the same")
	}
	if _, err := Hash(strings.Repeat("x", MaxLength+1)); err == nil {
		t.Error("a password was hashed that is too long")
	}
}

func FuzzMatches(f *testing.F) {
	for _, hash := range []string{"$y$j9T$", "$y$", "$6$", "$6$rounds=1000$$", "$5$a$b", "$y$j75$abc$def"} {
		f.Add(hash)
	}
	f.Fuzz(func(t *testing.T, hash string) {
		if strings.Contains(hash, "rounds=") || strings.HasPrefix(hash, "$y$j") && len(hash) > 5 && hash[4] > '9' {
			t.Skip("this input is right, but too slow for a fuzz test")
		}
		if ok, _ := Matches(hash, "secret"); ok {
			t.Errorf("%q matched", hash)
		}
	})
}
