package tufclient

import (
	"fmt"
	"path"
	"time"
)

// TimestampFile is the only file that nodes read whose content changes.
const TimestampFile = "metadata/timestamp.json"

// SignedField is a custom field of timestamp and targets metadata: when it was signed, in
// RFC 3339. Without it, a node whose clock is in the past would accept expired metadata.
const SignedField = "x-corebox-signed"

// Size limits of metadata in bytes, and of the root chain in versions.
const (
	maxRoot      = 512 << 10
	maxTimestamp = 16 << 10
	maxSnapshot  = 64 << 10
	maxTargets   = 4 << 20
	maxRotations = 1024
)

// MetadataFile returns the path, in a repository, of one version of a role's metadata.
func MetadataFile(role string, version int64) string {
	return fmt.Sprintf("metadata/%d.%s.json", version, role)
}

// TargetFile returns the path of a target under consistent snapshots (TUF section 6.2.1).
func TargetFile(name, sha256 string) string {
	return path.Join("targets", path.Dir(name), sha256+"."+path.Base(name))
}

// SignedAt reads SignedField from go-tuf's custom fields. It is zero if absent.
func SignedAt(fields map[string]any) time.Time {
	text, _ := fields[SignedField].(string)
	t, _ := time.Parse(time.RFC3339, text)
	return t
}
