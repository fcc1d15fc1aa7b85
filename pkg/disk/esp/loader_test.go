package esp

import (
	"encoding/binary"
	"testing/fstest"
	"unicode/utf16"
)

func efiVars(vars map[string]string) fstest.MapFS {
	files := fstest.MapFS{}
	for name, value := range vars {
		data := []byte{6, 0, 0, 0}
		for _, unit := range utf16.Encode([]rune(value + "\x00")) {
			data = binary.LittleEndian.AppendUint16(data, unit)
		}
		files[name+"-"+loaderVendor] = &fstest.MapFile{Data: data}
	}
	return files
}
