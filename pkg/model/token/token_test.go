package token

import (
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"reflect"
	"strings"
	"testing"
	"time"
)

func sample(t testing.TB) Token {
	token, err := Founding([]string{"10.0.0.1", "2001:db8::1", "node.example"}, 3, time.Unix(1_800_000_000, 0))
	if err != nil {
		t.Fatal(err)
	}
	return token
}

func TestRoundTripThroughATerminal(t *testing.T) {
	want := sample(t)
	text := want.String()
	if got, err := Parse(" " + text[:80] + "\r\n" + text[80:] + "\n"); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

func TestEveryTypoIsNoticed(t *testing.T) {
	text := sample(t).String()
	for i := range text {
		changed := []string{text[:i], text[:i] + text[i+1:]}
		for _, c := range "ABab01-_" {
			changed = append(changed, text[:i]+string(c)+text[i+1:])
		}
		for _, typo := range changed {
			if _, err := Parse(typo); err == nil && typo != text {
				t.Fatalf("accepted %s for %s", typo, text)
			}
		}
	}
}

func TestInvalidPeers(t *testing.T) {
	for _, peers := range [][]string{nil, {""}, {"10.0.0.1:2381"}, {"10.0.0.256"}, {"127.0.0.1"}, {"fe80::1%eth0"}, {"a,b"}, {"a b"}, {"https://a"}, strings.Fields(strings.Repeat("a ", 17))} {
		if _, err := Founding(peers, 1, time.Now()); err == nil {
			t.Errorf("accepted %q", peers)
		}
	}
}

func FuzzParse(f *testing.F) {
	text := sample(f).String()
	body, _ := base64.RawURLEncoding.DecodeString(text[len(prefix):])
	f.Add([]byte(text))
	f.Add(body[:len(body)-crc32.Size])
	f.Fuzz(func(t *testing.T, data []byte) {
		summed := binary.BigEndian.AppendUint32(data[:len(data):len(data)], crc32.ChecksumIEEE(data))
		for _, text := range []string{string(data), prefix + base64.RawURLEncoding.EncodeToString(summed)} {
			if token, err := Parse(text); err == nil && token.String() != strings.Join(strings.Fields(text), "") {
				t.Errorf("%q is read as %s", text, token)
			}
		}
	})
}
