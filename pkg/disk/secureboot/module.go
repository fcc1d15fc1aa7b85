package secureboot

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/disk/extension"
)

// signModules returns a UKI's extension.SignatureSection with a signature by the db key for each module.
func (k *Keys) signModules(section []byte) (signed []byte, err error) {
	modules, err := extension.ParseSignatures(section)
	if err != nil {
		return nil, err
	}
	key, err := k.certified(DB)
	if err != nil {
		return nil, err
	}
	for _, module := range modules {
		module.Trailer, err = moduleTrailer(module.Digest[:], key)
		if err != nil {
			return nil, fmt.Errorf("cannot sign a kernel module: %w", err)
		}
		signed = append(signed, module.String()...)
	}
	return signed, nil
}

// moduleTrailer returns what Linux's scripts/sign-file appends to a module with a digest: a detached
// signature without attributes, a struct module_signature, and a marker.
func moduleTrailer(digest []byte, key certifiedKey) ([]byte, error) {
	const typePKCS7, marker = 2, "~Module signature appended~\n"
	data, err := signedData(sequence(oid(oidData)), nil, digest, key)
	if err != nil {
		return nil, err
	}
	message := sequence(oid(oidSignedData), tagged(0, data))
	description := binary.BigEndian.AppendUint32([]byte{0, 0, typePKCS7, 0, 0, 0, 0, 0}, uint32(len(message)))
	return slices.Concat(message, description, []byte(marker)), nil
}
