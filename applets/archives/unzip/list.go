package unzip

import (
	"archive/zip"
	"bufio"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"unicode"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// This file prints the listings of Info-ZIP, whose columns scripts and Ansible read. The final flush reports a write error.

// list is unzip -l.
func list(out *bufio.Writer, archive string, members []*zip.File, isBare bool) {
	if !isBare {
		_, _ = fmt.Fprintf(out, "Archive:  %s\n  Length      Date    Time    Name\n---------  ---------- -----   ----\n", archive)
	}
	var size uint64
	for _, member := range members {
		size += member.UncompressedSize64
		_, _ = fmt.Fprintf(out, "%9d  %s   %s\n", member.UncompressedSize64, modified(member).Format("2006-01-02 15:04"), printable(member.Name))
	}
	if !isBare {
		_, _ = fmt.Fprintf(out, "---------                     -------\n%9d                     %s\n", size, countFiles(members))
	}
}

// Zipinfo lists the members of a zip file with their modes.
func Zipinfo(c *cli.Call) error {
	var excluded []string
	c.Args, excluded = cutExcluded(c.Args)
	format, timeLayout := 's', "06-Jan-02 15:04"
	choose := func(letter rune) func(string) error { return func(string) error { format = letter; return nil } }
	o := c.Options("ARCHIVE [PATTERN...]", "zipinfo -1 tool.zip")
	o.Func(choose('1'), '1', "", "", "print only the names")
	o.Func(choose('s'), 's', "", "", "print the mode, the size and the time too (default)")
	o.Func(choose('l'), 'l', "", "", "print the compressed size too")
	o.Func(func(string) error { timeLayout = "20060102.150405"; return nil }, 'T', "", "", "print times as YYYYMMDD.hhmmss")
	o.Explain("-x PATTERN...", "leave out these members")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	return withMembers(operands, excluded, func(members []*zip.File) error {
		isFramed := format != '1' && len(operands) == 1 && len(excluded) == 0
		if isFramed {
			info, err := os.Stat(operands[0])
			if err != nil {
				return err
			}
			_, _ = fmt.Fprintf(c.Out, "Archive:  %s\nZip file size: %d bytes, number of entries: %d\n", operands[0], info.Size(), len(members))
		}
		for _, member := range members {
			if format != '1' {
				_, _ = fmt.Fprintf(c.Out, "%s %s ", details(member, format == 'l'), modified(member).Format(timeLayout))
			}
			_, _ = fmt.Fprintln(c.Out, printable(member.Name))
		}
		if isFramed {
			_, _ = fmt.Fprintln(c.Out, totals(members))
		}
		return nil
	})
}

// details returns the columns before the time. The library does not say whether a member is text, so each is "b", for binary.
func details(member *zip.File, isLong bool) string {
	system, version := "fat", member.CreatorVersion&0xff
	if hasUnixMode(member) {
		system = "unx"
	}
	columns := fmt.Sprintf("%-10s  %d.%d %s %8d b-", modeText(member), version/10, version%10, system, member.UncompressedSize64)
	if isLong {
		columns += fmt.Sprintf(" %8d", member.CompressedSize64)
	}
	switch member.Method {
	case zip.Store:
		return columns + " stor"
	case zip.Deflate:
		return columns + " defN"
	}
	return columns + fmt.Sprintf(" u%03d", member.Method)
}

func modeText(member *zip.File) string {
	mode := member.Mode()
	permissions := mode.Perm().String()[1:]
	switch {
	case !hasUnixMode(member) && mode.IsDir():
		return "drwx---"
	case !hasUnixMode(member):
		return "-" + permissions[:3] + "---"
	case mode.IsDir():
		return "d" + permissions
	case mode&fs.ModeSymlink != 0:
		return "l" + permissions
	}
	return "-" + permissions
}

func totals(members []*zip.File) string {
	var size, compressed uint64
	for _, member := range members {
		size += member.UncompressedSize64
		compressed += member.CompressedSize64
	}
	saved := 0.0
	if size > 0 {
		saved = 100 - 100*float64(compressed)/float64(size)
	}
	return fmt.Sprintf("%s, %d bytes uncompressed, %d bytes compressed:  %.1f%%", countFiles(members), size, compressed, saved)
}

func countFiles(members []*zip.File) string {
	if len(members) == 1 {
		return "1 file"
	}
	return fmt.Sprintf("%d files", len(members))
}

// printable keeps a name on its line, and from controlling the terminal.
func printable(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return '?'
		}
		return r
	}, name)
}
