package secureboot

import (
	"bytes"
	"crypto/sha512"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"slices"
)

// GUIDs, in the byte order of UEFI.
const (
	kindX509       = "\xa1\x59\xc0\xa5\xe4\x94\xa7\x4a\x87\xb5\xab\x15\x5c\x2b\xf0\x72"
	kindSHA256     = "\x26\x16\xc4\xc1\x4c\x50\x92\x40\xac\xa9\x41\xf9\x36\x93\x43\x28"
	kindX509SHA256 = "\x92\xa4\xd2\x3b\xc0\x96\x79\x40\xb4\x20\xfc\xf9\x8e\xf1\x03\xed"
	kindX509SHA384 = "\x6e\x87\x76\x70\xc2\x80\xe6\x4e\xaa\xd2\x28\xb3\x49\xa6\x86\x5b"
	kindX509SHA512 = "\x63\xbf\x6d\x44\x02\x25\xda\x4c\xbc\xfa\x24\x65\xd2\xb0\xfe\x9d"
	kindPKCS7      = "\x9d\xd2\xaf\x4a\xdf\x68\xee\x49\x8a\xa9\x34\x7d\x37\x56\x65\xa7"
	// owner marks the entries that corebox makes. Firmware only displays it.
	owner    = "corebox owner\x00\x00\x00"
	guidSize = 16
)

// A Database is the contents of PK, KEK, db or dbx.
type Database []entry

type entry struct {
	kind, owner string
	data        []byte
}

// A listHeader starts an EFI_SIGNATURE_LIST, whose entries have one kind and size.
type listHeader struct {
	Kind                        [guidSize]byte
	Size, HeaderSize, EntrySize uint32
}

func parseDatabase(data []byte) (Database, error) {
	var d Database
	for len(data) > 0 {
		var header listHeader
		size, err := binary.Decode(data, binary.LittleEndian, &header)
		start, end, step := int64(size)+int64(header.HeaderSize), int64(header.Size), int64(header.EntrySize)
		if err != nil || start > end || end > int64(len(data)) || step <= guidSize || (end-start)%step != 0 {
			return nil, errors.New("it is not an EFI signature list")
		}
		for item := range slices.Chunk(data[start:end], int(step)) {
			d = append(d, entry{kind: string(header.Kind[:]), owner: string(item[:guidSize]), data: item[guidSize:]})
		}
		data = data[end:]
	}
	return d, nil
}

// bytes gives each entry a list of its own.
func (d Database) bytes() (data []byte) {
	for _, e := range d {
		header := listHeader{Kind: [guidSize]byte([]byte(e.kind)), EntrySize: uint32(guidSize + len(e.data))}
		header.Size = uint32(binary.Size(header)) + header.EntrySize
		data = slices.Concat(data, encode(header), []byte(e.owner), e.data)
	}
	return data
}

func databaseOf(certificate *x509.Certificate) Database {
	return Database{{kind: kindX509, owner: owner, data: certificate.Raw}}
}

// certificates leaves out those that cannot be parsed, which then vouch for nothing.
func (d Database) certificates() (list []*x509.Certificate) {
	for _, e := range d {
		if e.kind != kindX509 {
			continue
		}
		certificate, err := x509.ParseCertificate(e.data)
		if err == nil {
			list = append(list, certificate)
		}
	}
	return list
}

// Names returns the common names of the certificates.
func (d Database) Names() []string {
	names := []string{}
	for _, certificate := range d.certificates() {
		names = append(names, certificate.Subject.CommonName)
	}
	return names
}

func (d Database) has(kind string, data []byte) bool {
	return slices.ContainsFunc(d, func(e entry) bool { return e.kind == kind && bytes.Equal(e.data, data) })
}

// hasHashOf reports whether a certificate is listed by its hash. A time of revocation follows the
// hash. It only matters for signatures with a timestamp, and is ignored.
func (d Database) hasHashOf(certificate *x509.Certificate) bool {
	signed := certificate.RawTBSCertificate
	sum384, sum512 := sha512.Sum384(signed), sha512.Sum512(signed)
	sums := map[string][]byte{kindX509SHA256: sum256(signed), kindX509SHA384: sum384[:], kindX509SHA512: sum512[:]}
	return slices.ContainsFunc(d, func(e entry) bool { return sums[e.kind] != nil && bytes.HasPrefix(e.data, sums[e.kind]) })
}
