package anchors

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"
)

// HostKeys returns the keys that a known_hosts file has for HOST:PORT. It matches names as OpenSSH does: without case, also hashed
// or as patterns, and without the port if no line has it.
func HostKeys(text []byte, address string) ([]string, error) {
	host, port, err := net.SplitHostPort(strings.ToLower(address))
	if err != nil {
		return nil, err
	}
	names := []string{host}
	if port != "22" {
		names = []string{"[" + host + "]:" + port, host}
	}
	var keys, revoked []string
	for _, name := range names {
		byMarker, err := keysOf(string(text), name)
		if err != nil {
			return nil, err
		}
		revoked = append(revoked, byMarker["@revoked"]...)
		if len(keys) == 0 {
			keys = byMarker[""]
		}
	}
	keys = slices.DeleteFunc(keys, func(key string) bool { return slices.Contains(revoked, key) })
	if len(keys) == 0 {
		return nil, fmt.Errorf("it has no key for %s", names[0])
	}
	return slices.Compact(slices.Sorted(slices.Values(keys))), nil
}

// keysOf returns the keys of the lines for a name, by their markers. It fails for a damaged line only if that is all it has.
func keysOf(text, name string) (byMarker map[string][]string, damage error) {
	byMarker = map[string][]string{}
	for i, line := range strings.Split(text, "\n") {
		marker, fields := "", strings.Fields(line)
		if len(fields) > 0 && fields[0][0] == '@' {
			marker, fields = fields[0], fields[1:]
		}
		if len(fields) == 0 || fields[0][0] == '#' || !matchesHost(fields[0], name) {
			continue
		}
		key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(strings.Join(fields[1:], " ")))
		if err != nil {
			damage = cmp.Or(damage, fmt.Errorf("line %d has no valid key", i+1))
			continue
		}
		byMarker[marker] = append(byMarker[marker], lineOf(key))
	}
	if len(byMarker) == 0 {
		return nil, damage
	}
	return byMarker, nil
}

// matchesHost follows "SSH_KNOWN_HOSTS FILE FORMAT" in sshd(8).
func matchesHost(patterns, name string) (matches bool) {
	if hashed, isHashed := strings.CutPrefix(patterns, "|1|"); isHashed {
		encodedSalt, sum, _ := strings.Cut(hashed, "|")
		salt, _ := base64.StdEncoding.DecodeString(encodedSalt) // a wrong salt gives another sum
		mac := hmac.New(sha1.New, salt)
		mac.Write([]byte(name))
		return base64.StdEncoding.EncodeToString(mac.Sum(nil)) == sum
	}
	for pattern := range strings.SplitSeq(strings.ToLower(patterns), ",") {
		pattern, isNegated := strings.CutPrefix(pattern, "!")
		expression := strings.NewReplacer(`\*`, ".*", `\?`, ".").Replace(regexp.QuoteMeta(pattern))
		fits, _ := regexp.MatchString("^"+expression+"$", name) // what is no UTF-8 is no host
		if fits && isNegated {
			return false
		}
		matches = matches || fits
	}
	return matches
}
