package secureboot

import (
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode/utf16"
	"uuid"
)

// attributes: non-volatile, readable at boot and at run time, and written with a signature.
const attributes uint32 = 0x27

const typeEFIGUID = 0x0ef1

type efiTime struct {
	Year                             uint16
	Month, Day, Hour, Minute, Second uint8
	_                                [9]byte
}

// An updateHeader is an EFI_VARIABLE_AUTHENTICATION_2 up to its signature.
type updateHeader struct {
	Time        efiTime
	Certificate certificateHeader
	Kind        [guidSize]byte
}

// An Update is the contents of an .auth file: a new value for a variable, signed by the key
// above it. Firmware takes it only if it is later than the value that it has.
type Update struct {
	Variable Variable
	Database Database
	time     time.Time
	raw      []byte
	value    []byte // the end of raw
}

func signUpdate(variable Variable, database Database, at time.Time, key certifiedKey) ([]byte, error) {
	at = at.UTC()
	header := updateHeader{Kind: [guidSize]byte([]byte(kindPKCS7)), Time: efiTime{
		Year: uint16(at.Year()), Month: uint8(at.Month()), Day: uint8(at.Day()), Hour: uint8(at.Hour()), Minute: uint8(at.Minute()), Second: uint8(at.Second()),
	}}
	name, value := encode(utf16.Encode([]rune(string(variable)))), database.bytes()
	digest := sum256(name, guidBytes(variable.vendor()), encode(attributes), encode(header.Time), value)
	signature, err := signedData(sequence(oid(oidData)), nil, digest, key)
	if err != nil {
		return nil, fmt.Errorf("cannot sign %s: %w", variable, err)
	}
	length := binary.Size(header) - binary.Size(header.Time) + len(signature)
	header.Certificate = certificateHeader{Length: uint32(length), Revision: certificateRevision, Type: typeEFIGUID}
	return slices.Concat(encode(header), signature, value), nil
}

// guidBytes lays out a constant GUID, whose first three fields are little-endian.
func guidBytes(text string) []byte {
	id := uuid.MustParse(text)
	slices.Reverse(id[:4])
	slices.Reverse(id[4:6])
	slices.Reverse(id[6:8])
	return id[:]
}

// ReadUpdate reads an .auth file, whose name starts with that of its variable. Checking the
// signature is left to the firmware.
func ReadUpdate(file string) (Update, error) {
	name := filepath.Base(file)
	variable := Variable(name[:strings.IndexAny(name+".", ".-_")])
	if !slices.Contains([]Variable{PK, KEK, DB}, variable) {
		return Update{}, fmt.Errorf("cannot use %s: its name must be that of the variable, as in PK.auth, KEK.auth, db.auth or db-transition.auth", file)
	}
	data, err := readSmall(file)
	if err != nil {
		return Update{}, err
	}
	update, err := parseUpdate(variable, data)
	if err != nil {
		return Update{}, fmt.Errorf("cannot use %s: %w", file, err)
	}
	return update, nil
}

func parseUpdate(variable Variable, data []byte) (Update, error) {
	var header updateHeader
	size, err := binary.Decode(data, binary.LittleEndian, &header)
	valueAt := int64(binary.Size(header.Time)) + int64(header.Certificate.Length)
	if err != nil || string(header.Kind[:]) != kindPKCS7 || valueAt < int64(size) || valueAt > int64(len(data)) {
		return Update{}, errors.New("it is not a signed update of an EFI variable")
	}
	database, err := parseDatabase(data[valueAt:])
	if err != nil {
		return Update{}, err
	}
	if len(database) == 0 {
		return Update{}, errors.New("it lists no key")
	}
	t := header.Time
	at := time.Date(int(t.Year), time.Month(t.Month), int(t.Day), int(t.Hour), int(t.Minute), int(t.Second), 0, time.UTC)
	return Update{Variable: variable, Database: database, time: at, raw: data, value: data[valueAt:]}, nil
}
