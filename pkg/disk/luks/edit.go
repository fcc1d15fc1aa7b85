package luks

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
)

// An object is JSON whose members stay as they are, also those that only cryptsetup knows.
type object map[string]json.RawMessage

// An Edit is a change to a header's key slots and tokens. Commit stores all of it or nothing.
type Edit struct {
	header    *Header
	volumeKey []byte
	isNew     bool

	keyslots, tokens object
	digest           string   // the number of the volume key's digest
	bound            []string // its key slots
	added            map[int64][]byte
	used, removed    []area // a removed area stays used: the old header needs it until Commit
}

// Create begins a volume without key slots. Its headers have headerSize bytes, a power of two
// between 16 KiB and 4 MiB. Unlike Format, it writes nothing to the data.
func Create(headerSize uint64, o Options) (*Edit, error) {
	volumeKey := random(volumeKeySize)
	h, err := newHeader(nil, volumeKey, headerSize, o)
	if err != nil {
		return nil, err
	}
	e, err := h.Edit(volumeKey)
	if err != nil {
		return nil, err
	}
	e.isNew = true
	return e, nil
}

// Edit begins a change. Only AddKey needs the volume key, which may otherwise be nil.
func (h *Header) Edit(volumeKey []byte) (*Edit, error) {
	var parts struct{ Keyslots, Tokens object }
	if err := json.Unmarshal([]byte(text(h.jsonArea)), &parts); err != nil {
		return nil, fmt.Errorf("the LUKS header is damaged: %w", err)
	}
	m := h.metadata
	if len(m.Digests) != 1 || len(m.Config.Requirements.Mandatory) > 0 || parts.Keyslots == nil || parts.Tokens == nil {
		return nil, errors.New("cannot change the LUKS header: it has unbound keys, or the volume is being reencrypted")
	}
	e := &Edit{header: h, volumeKey: volumeKey, keyslots: parts.Keyslots, tokens: parts.Tokens, added: map[int64][]byte{}}
	for number, d := range m.Digests {
		e.digest, e.bound = number, slices.Clone(d.Keyslots)
	}
	for _, slot := range m.Keyslots {
		e.used = append(e.used, slot.Area)
	}
	if volumeKey != nil && m.Digests[e.digest].verify(volumeKey) != nil {
		return nil, errors.New("cannot change the LUKS header: it is that of another volume")
	}
	return e, nil
}

// VolumeKey returns the key that encrypts the data.
func (e *Edit) VolumeKey() []byte { return e.volumeKey }

// AddKey adds a key slot, and returns its number. For isRandom see Options.RandomKey.
func (e *Edit) AddKey(key []byte, isRandom bool) (string, error) {
	if len(e.volumeKey) != volumeKeySize {
		return "", errors.New("cannot add a key without a volume key of 512 bits")
	}
	slot := newKeyslot(isRandom)
	offset, fits := e.freeArea(slot.Area.Size)
	number, free := unusedNumber(e.keyslots)
	if !fits || !free {
		return "", errors.New("the LUKS header has no free key slot")
	}
	slot.Area.Offset = offset
	material, err := slot.seal(key, e.volumeKey)
	if err != nil {
		return "", err
	}
	e.keyslots[number], err = json.Marshal(slot)
	e.added[offset], e.used, e.bound = material, append(e.used, slot.Area), append(e.bound, number)
	return number, err
}

// keyslotArea returns the range that key slots may take. It never reaches into the data.
func (h *Header) keyslotArea() (start, end int64) {
	start = 2 * int64(h.fields.Size)
	end = start + h.metadata.Config.KeyslotsSize
	for _, s := range h.metadata.Segments {
		end = min(end, s.Offset)
	}
	return start, end
}

func (e *Edit) freeArea(size int64) (offset int64, fits bool) {
	offset, end := e.header.keyslotArea()
	slices.SortFunc(e.used, func(a, b area) int { return cmp.Compare(a.Offset, b.Offset) })
	for _, a := range e.used {
		if offset+size <= a.Offset {
			break
		}
		offset = max(offset, a.Offset+a.Size)
	}
	return offset, offset <= end-size
}

func unusedNumber(taken object) (string, bool) {
	for i := range maxKeyslots {
		if number := strconv.Itoa(i); taken[number] == nil {
			return number, true
		}
	}
	return "", false
}

// RemoveKey removes a key slot that the header had, if it has it.
func (e *Edit) RemoveKey(number string) {
	slot, exists := e.header.metadata.Keyslots[number]
	if !exists {
		return
	}
	delete(e.keyslots, number)
	e.bound = slices.DeleteFunc(e.bound, func(n string) bool { return n == number })
	start, end := e.header.keyslotArea()
	if a := slot.Area; a.Offset >= start && a.Size > 0 && a.Size <= end-a.Offset {
		e.removed = append(e.removed, a)
	}
}

// Token returns the first token of a type, or nil.
func (h *Header) Token(kind string) json.RawMessage {
	return h.metadata.Tokens[findToken(h.metadata.Tokens, kind)]
}

func findToken(tokens object, kind string) (number string) {
	for _, number := range slices.Sorted(maps.Keys(tokens)) {
		var token struct{ Type string }
		if json.Unmarshal(tokens[number], &token) == nil && token.Type == kind {
			return number
		}
	}
	return ""
}

// SetToken adds the token of a type, or replaces it. It must have the members type and keyslots.
func (e *Edit) SetToken(kind string, token json.RawMessage) error {
	number := findToken(e.tokens, kind)
	if number == "" {
		var free bool
		number, free = unusedNumber(e.tokens)
		if !free {
			return errors.New("the LUKS header has no free token")
		}
	}
	e.tokens[number] = token
	return nil
}

// Commit stores the change. After a power cut the device has the old header or the new one, each
// with all of its key slots. A new volume gets its first sector LAST, and keeps until then what
// that held.
func (e *Edit) Commit(d Device) error {
	old := e.header
	encoded, err := e.encode()
	if err != nil {
		return err
	}
	if len(encoded) >= len(old.jsonArea) {
		return fmt.Errorf("the LUKS header has %d KiB for its metadata, which needs %d", len(old.jsonArea)>>10, len(encoded)>>10+1)
	}
	// An outdated copy may still refer to areas that count as free.
	if !e.isNew {
		if err := old.Repair(d); err != nil {
			return err
		}
	}
	for _, offset := range slices.Sorted(maps.Keys(e.added)) {
		if err := writeSynced(d, e.added[offset], offset); err != nil {
			return err
		}
	}
	next := Header{fields: old.fields, jsonArea: make([]byte, len(old.jsonArea))}
	next.fields.Sequence++
	copy(next.jsonArea, encoded)
	for _, offset := range []uint64{next.fields.Size, 0} {
		if err := next.writeCopy(d, offset); err != nil {
			return err
		}
	}
	for _, a := range e.removed {
		if err := writeSynced(d, make([]byte, a.Size), a.Offset); err != nil {
			return err
		}
	}
	return nil
}

func (e *Edit) encode() ([]byte, error) {
	var whole object
	var digests map[string]object
	if err := json.Unmarshal([]byte(text(e.header.jsonArea)), &whole); err != nil {
		return nil, err
	}
	if err := json.Unmarshal(whole["digests"], &digests); err != nil {
		return nil, err
	}
	if digests[e.digest] == nil || len(e.bound) == 0 {
		return nil, errors.New("the volume would have no key")
	}
	// Strings, and JSON that was decoded, always encode.
	digests[e.digest]["keyslots"], _ = json.Marshal(e.bound)
	whole["digests"], _ = json.Marshal(digests)
	whole["keyslots"], _ = json.Marshal(e.keyslots)
	tokens, err := json.Marshal(e.tokens)
	if err != nil {
		return nil, err
	}
	whole["tokens"] = tokens
	return json.Marshal(whole)
}
