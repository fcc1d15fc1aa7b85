package awk

import (
	"bufio"
	"io"
	"strings"
	"testing"
)

// The language is compared with Debian's awk in applets/text/awk/testdata.

func FuzzProgram(f *testing.F) {
	f.Add(`/a[/]/,NR==2 { x[$1,2]++; $3 = substr($0, 2) -1; printf "%*.2s\101%c", 3, $NF, 65 } END { print length(x) ? 1e3 : !y }`, "a/ b\nc")
	f.Add(`BEGIN { RS = ""; FS = "b*" } { gsub(/a/, "\\&&"); split($0, p); if ((1) in p) delete p[1]; else NF -= 1 } 1`, "\nab\n\nc\n")
	f.Fuzz(func(t *testing.T, source, data string) {
		m, err := Parse(source)
		if err != nil {
			if !strings.HasPrefix(err.Error(), "cannot parse line ") {
				t.Errorf("the error names no line: %v", err)
			}
			return
		}
		for _, word := range strings.Fields("> < | system ARG while for function") {
			if strings.Contains(source, word) {
				return // it could touch the host, or never end
			}
		}
		m.In, m.Out = strings.NewReader(data), bufio.NewWriter(io.Discard)
		if code, _ := m.Run(nil, nil, nil); code != 0 && !strings.Contains(source, "exit") {
			t.Errorf("exit code %d", code)
		}
	})
}
