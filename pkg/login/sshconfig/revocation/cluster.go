package revocation

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// ClusterFile has the fingerprints of the keys that the node's cluster has revoked, one a line. noded writes it. It is
// not in /etc, which a fallback from an update takes back.
const ClusterFile = "/var/lib/corebox/revoked-ssh-keys"

// A Record is what a cluster stores about a key. A node keeps a key revoked that has no record, as after a restore of the store.
type Record struct {
	Key       string    `json:"key"` // its fingerprint
	Comment   string    `json:"comment,omitempty"`
	IsRevoked bool      `json:"revoked"`
	Author    string    `json:"author"`
	Time      time.Time `json:"time"`
}

// ParseFingerprint returns the digest in a fingerprint as ssh-keygen -l prints it.
func ParseFingerprint(text string) ([]byte, error) {
	encoded, hasPrefix := strings.CutPrefix(text, "SHA256:")
	digest, err := base64.RawStdEncoding.Strict().DecodeString(encoded)
	if !hasPrefix || err != nil || len(digest) != sha256.Size || strings.ContainsAny(text, "\r\n") {
		return nil, fmt.Errorf("%.60q is not a fingerprint as 'ssh-keygen -l' prints it", text)
	}
	return digest, nil
}

// With returns a list that also revokes the keys of a ClusterFile. A damaged line revokes nothing, so that it locks nobody out.
func (l List) With(clusterFile []byte) List {
	keys := map[string]bool{}
	maps.Copy(keys, l.keys)
	for word := range strings.FieldsSeq(string(clusterFile)) {
		if digest, err := ParseFingerprint(word); err == nil {
			keys[string(digest)] = true
		}
	}
	l.keys = keys
	return l
}

// Pending returns the records that a ClusterFile does not reflect yet, beginning with those that admit a key again.
func Pending(clusterFile []byte, records []Record) []Record {
	listed := strings.Fields(string(clusterFile))
	pending := slices.DeleteFunc(slices.Clone(records), func(r Record) bool {
		_, err := ParseFingerprint(r.Key)
		return err != nil || r.IsRevoked == slices.Contains(listed, r.Key)
	})
	order := func(r Record) string { return fmt.Sprint(r.IsRevoked, r.Time.UTC().Format(time.RFC3339), r.Key) }
	slices.SortFunc(pending, func(a, b Record) int { return strings.Compare(order(a), order(b)) })
	return pending
}

// Apply returns a ClusterFile that reflects the record.
func (r Record) Apply(clusterFile []byte) []byte {
	listed := slices.DeleteFunc(strings.Fields(string(clusterFile)), func(key string) bool { return key == r.Key })
	if r.IsRevoked {
		listed = append(listed, r.Key)
	}
	return []byte(strings.Join(append(listed, ""), "\n"))
}
