package tar

import (
	"archive/tar"
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/glob"
	"github.com/corebox-os/corebox/pkg/base/owner"
)

// PAX records have an extended attribute as it is, and an ACL as text.
const (
	xattrRecord    = "SCHILY.xattr."
	aclRecord      = "SCHILY.acl."
	aclXattrRecord = xattrRecord + "system.posix_acl_"
)

// An aclEntry has the kernel's format, in linux/posix_acl_xattr.h.
type aclEntry struct {
	Tag, Permissions uint16
	ID               uint32
}

const (
	aclVersion, aclHeaderSize, aclEntrySize                         = 2, 4, 8
	tagOwner, tagUser, tagOwningGroup, tagGroup, tagMask, tagOthers = 0x01, 0x02, 0x04, 0x08, 0x10, 0x20
)

// selectXattrs removes the extended attributes that the options do not ask for.
func (t *tool) selectXattrs(h *tar.Header) {
	maps.DeleteFunc(h.PAXRecords, func(key, _ string) bool {
		name, isXattr := strings.CutPrefix(key, xattrRecord)
		matches := func(pattern string) bool { return glob.Match(pattern, name, false) }
		included := len(t.xattrsInclude) == 0 || slices.ContainsFunc(t.xattrsInclude, matches)
		wanted := t.xattrs && included && !slices.ContainsFunc(t.xattrsExclude, matches)
		return isXattr && !wanted
	})
}

// storeAttributes turns the extended attributes of a file into the records for the archive.
func (t *tool) storeAttributes(h *tar.Header) {
	for _, kind := range []string{"access", "default"} {
		if data := h.PAXRecords[aclXattrRecord+kind]; t.acls && len(data) > aclHeaderSize {
			h.PAXRecords[aclRecord+kind] = t.aclText([]byte(data[aclHeaderSize:]))
		}
	}
	t.selectXattrs(h)
}

// restoreAttributes turns the records of a member into the extended attributes to set.
func (t *tool) restoreAttributes(h *tar.Header) error {
	t.selectXattrs(h)
	for _, kind := range []string{"access", "default"} {
		text := h.PAXRecords[aclRecord+kind]
		if !t.acls || text == "" {
			continue
		}
		data, err := parseACL(text)
		if err != nil {
			return err
		}
		h.PAXRecords[aclXattrRecord+kind] = string(data)
	}
	return nil
}

func (t *tool) aclText(data []byte) (text string) {
	entries := make([]aclEntry, len(data)/aclEntrySize)
	_, _ = binary.Decode(data, binary.LittleEndian, entries) // they fit
	for _, e := range entries {
		kind := map[uint16]string{tagOwner: "user", tagUser: "user", tagOwningGroup: "group", tagGroup: "group", tagMask: "mask", tagOthers: "other"}[e.Tag]
		name := ""
		switch {
		case e.Tag != tagUser && e.Tag != tagGroup:
		case t.numeric:
			name = strconv.Itoa(int(e.ID))
		case e.Tag == tagUser:
			name = t.names.User(e.ID)
		default:
			name = t.names.Group(e.ID)
		}
		letters := [...]string{"---", "--x", "-w-", "-wx", "r--", "r-x", "rw-", "rwx"}[e.Permissions&7]
		text += kind + ":" + name + ":" + letters + "\n"
	}
	return text
}

// parseACL reads entries on lines, as GNU tar writes them, or between commas, as star and bsdtar do.
func parseACL(text string) ([]byte, error) {
	var entries []aclEntry
	for _, line := range strings.FieldsFunc(text, func(r rune) bool { return r == '\n' || r == ',' }) {
		line, _, _ = strings.Cut(line, "#")
		fields := strings.Split(strings.TrimSpace(line), ":")
		e := aclEntry{Tag: map[string]uint16{"user": tagOwner, "group": tagOwningGroup, "mask": tagMask, "other": tagOthers}[fields[0]], ID: ^uint32(0)}
		if len(fields) < 3 || e.Tag == 0 {
			return nil, fmt.Errorf("%q is no entry of an ACL", line)
		}
		var err error
		switch {
		case fields[1] == "":
		case e.Tag == tagOwner:
			e.Tag = tagUser
			e.ID, err = owner.UserID(fields[1])
		case e.Tag == tagOwningGroup:
			e.Tag = tagGroup
			e.ID, err = owner.GroupID(fields[1])
		}
		if err != nil {
			return nil, err
		}
		for bit, letter := range "xwr" {
			if strings.ContainsRune(fields[2], letter) {
				e.Permissions |= 1 << bit
			}
		}
		entries = append(entries, e)
	}
	slices.SortFunc(entries, func(a, b aclEntry) int { return cmp.Or(cmp.Compare(a.Tag, b.Tag), cmp.Compare(a.ID, b.ID)) })
	return binary.Append(binary.LittleEndian.AppendUint32(nil, aclVersion), binary.LittleEndian, entries)
}
