package config

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net/textproto"
	"strings"
	"unicode/utf8"

	"github.com/corebox-os/corebox/pkg/node/config/document"
)

const (
	// maxWrappers bounds layers of gzip and base64, with the text inside.
	maxWrappers = 4
	// Limits on all archives of a config. An archive and each of its parts add a level.
	maxParts, maxLevels = 4 * MaxDocuments, 8
	// vendorHeader marks the part of an archive that holds vendor data.
	vendorHeader = "X-Vendor-Data"
)

// A format is a kind of user data, named by its MIME subtype.
type format string

const (
	formatOther       format = "" // Butane or Ignition, if anything
	formatCloudConfig format = "cloud-config"
	formatScript      format = "x-shellscript"
	formatBootScript  format = "cloud-boothook"
	formatInclude     format = "x-include-url"
	formatTemplate    format = "jinja2"
	formatArchive     format = "multipart"
)

// formatOf recognises normalized text by its first line.
func formatOf(text []byte) format {
	line, _, _ := bytes.Cut(bytes.TrimSpace(bytes.TrimPrefix(text, []byte("---\n"))), []byte("\n"))
	header := strings.ToLower(strings.TrimSpace(string(line)))
	switch begins := func(prefix string) bool { return strings.HasPrefix(header, prefix) }; {
	case header == "#cloud-config", begins("#cloud-config "):
		return formatCloudConfig
	case begins("#!"):
		return formatScript
	case begins("#cloud-boothook"):
		return formatBootScript
	case header == "#include", header == "#include-once", begins("#include "):
		return formatInclude
	case begins("## template:"):
		return formatTemplate
	case begins("content-type:"), begins("mime-version:"), begins("from nobody "):
		return formatArchive
	}
	return formatOther
}

// unwrap removes gzip, with which user data fits a cloud's limit, and base64, with which
// binary data fits its API. No config is valid base64 itself.
func unwrap(text []byte) ([]byte, error) {
	for range maxWrappers {
		if len(text) > document.MaxSize {
			return nil, fmt.Errorf("larger than %d MiB", document.MaxSize>>20)
		}
		if bytes.HasPrefix(text, []byte("\x1f\x8b")) {
			inner, err := gunzip(text, document.MaxSize)
			if err != nil {
				return nil, fmt.Errorf("cannot decompress: %w", err)
			}
			text = inner
			continue
		}
		inner, err := base64.StdEncoding.AppendDecode(nil, bytes.TrimSpace(text))
		plausible := bytes.HasPrefix(inner, []byte("\x1f\x8b")) || utf8.Valid(document.Normalize(inner))
		if err != nil || len(inner) == 0 || !plausible {
			return text, nil
		}
		text = inner
	}
	return nil, fmt.Errorf("more than %d layers of gzip and base64", maxWrappers-1)
}

// IsNative reports whether a document is Butane or Ignition, rather than a format of cloud-init.
func IsNative(text []byte) bool {
	text, err := unwrap(text)
	text = document.Normalize(text)
	if err != nil || formatOf(text) != formatOther {
		return false
	}
	root := document.Parse("", text, new(document.Report))
	return root.Get("variant") != nil || root.Get("ignition") != nil
}

// A part is one document of user data.
type part struct {
	name   string
	format format
	text   []byte // normalized
	merge  string // cloud-init's X-Merge-Type
	vendor bool
}

// split returns the parts of user data, with archives and wrappers removed. p.format is what
// a MIME header has declared, which counts only if the text does not tell.
func (l *loader) split(p part, depth int) []part {
	start := document.Start(p.name)
	raw, err := unwrap(p.text)
	if err != nil {
		l.Errorf(start, "%v", err)
		return nil
	}
	l.content += len(raw)
	l.parts++
	if l.content > MaxContent || l.parts > maxParts {
		l.Errorf(start, "user data may have %d parts and %d MiB in all", maxParts, MaxContent>>20)
		return nil
	}
	p.text = document.Normalize(raw)
	if formatOf(p.text) == formatTemplate {
		_, p.text, _ = bytes.Cut(bytes.TrimLeft(p.text, "\n"), []byte("\n"))
		if bytes.Contains(p.text, []byte("{{")) || bytes.Contains(p.text, []byte("{%")) {
			l.Errorf(start, "not supported: Jinja templates; write the values, or use $private_ipv4 and coreos-metadata.service")
			return nil
		}
		p.text = append([]byte("\n"), p.text...) // lines keep their numbers
	}
	if found := formatOf(p.text); found != formatOther && p.format != formatBootScript {
		p.format = found
	}
	switch {
	case len(bytes.TrimSpace(p.text)) == 0:
		return nil
	case p.format != formatArchive:
		return []part{p}
	}
	if utf8.Valid(p.text) { // no part is binary, so line ends may be of any kind
		raw = p.text
	}
	raw = bytes.TrimLeft(raw, " \r\n")
	if bytes.HasPrefix(raw, []byte("From ")) {
		_, raw, _ = bytes.Cut(raw, []byte("\n"))
	}
	body := bufio.NewReader(bytes.NewReader(raw))
	header, err := textproto.NewReader(body).ReadMIMEHeader()
	if err != nil {
		l.Errorf(start, "invalid MIME header: %.200v", err)
		return nil
	}
	return l.splitBody(p, header, body, depth)
}

// splitBody is split for a MIME entity.
func (l *loader) splitBody(p part, header textproto.MIMEHeader, body io.Reader, depth int) []part {
	start := document.Start(p.name)
	p.merge = cmp.Or(header.Get("X-Merge-Type"), header.Get("Merge-Type"))
	p.vendor = p.vendor || header.Get(vendorHeader) != ""
	mediaType, parameters, err := mime.ParseMediaType(cmp.Or(header.Get("Content-Type"), "text/plain"))
	if err != nil {
		l.Errorf(start, "invalid Content-Type: %.200v", err)
		return nil
	}
	major, minor, _ := strings.Cut(mediaType, "/")
	if major == "multipart" {
		return l.splitMultipart(p, body, parameters["boundary"], depth+1)
	}
	switch minor {
	case "cloud-config", "x-shellscript", "cloud-boothook", "x-include-url":
		p.format = format(minor)
	case "x-shellscript-per-boot":
		p.format = formatBootScript
	case "x-shellscript-per-instance", "x-shellscript-per-once":
		p.format = formatScript
	case "x-include-once-url":
		p.format = formatInclude
	case "part-handler", "cloud-config-archive", "cloud-config-jsonp", "upstart-job":
		l.Errorf(start, "not supported: parts of the type %s", mediaType)
		return nil
	default:
		p.format = formatOther
	}
	if strings.EqualFold(header.Get("Content-Transfer-Encoding"), "base64") {
		body = base64.NewDecoder(base64.StdEncoding, body)
	}
	p.text, err = ReadAll(body, document.MaxSize)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		l.Errorf(start, "the MIME archive is cut off; it must end with --BOUNDARY--")
		return nil
	} else if err != nil {
		l.Errorf(start, "cannot read this part: %.200v", err)
		return nil
	}
	return l.split(p, depth+1)
}

func (l *loader) splitMultipart(archive part, body io.Reader, boundary string, depth int) (parts []part) {
	start := document.Start(archive.name)
	l.parts++
	text, err := ReadAll(body, document.MaxSize)
	if err != nil {
		l.Errorf(start, "cannot read the archive: %.200v", err)
		return nil
	}
	// Archives that people write often end with an ordinary boundary.
	if trimmed := bytes.TrimSpace(text); bytes.HasSuffix(trimmed, []byte("\n--"+boundary)) {
		text = append(trimmed, "--"...)
	}
	r := multipart.NewReader(bytes.NewReader(text), boundary)
	for number := 1; ; number++ {
		entity, err := r.NextPart()
		switch {
		case err == io.EOF: // a wrapped EOF means that the archive is cut off
			return parts
		case err != nil:
			l.Errorf(start, "invalid MIME archive; check its boundary lines: %.200v", err)
			return parts
		case number > MaxDocuments || depth > maxLevels || l.parts > maxParts:
			l.Errorf(start, "an archive may have %d parts, and archives may be nested %d deep", MaxDocuments, maxLevels/2)
			return parts
		}
		label := cmp.Or(entity.FileName(), fmt.Sprintf("part-%d", number))
		inner := part{name: fmt.Sprintf("%s[%.80s]", archive.name, label), vendor: archive.vendor}
		parts = append(parts, l.splitBody(inner, entity.Header, entity, depth)...)
	}
}

// WithVendorData returns one document for user data and vendor data, either of which may be
// empty. It is a MIME archive if there is vendor data. Its parts are readable where that is
// possible, because `nodectl config show` prints it.
func WithVendorData(user, vendor []byte) []byte {
	if len(bytes.TrimSpace(vendor)) == 0 {
		return user
	}
	boundary := "corebox"
	for bytes.Contains(user, []byte("--"+boundary)) || bytes.Contains(vendor, []byte("--"+boundary)) {
		boundary = strings.TrimPrefix(digest([]byte(boundary+string(user)+string(vendor)), "sha256-"), "sha256-")
	}
	archive := fmt.Appendf(nil, "Content-Type: multipart/mixed; boundary=%s\nMIME-Version: 1.0\n", boundary)
	add := func(name, header string, text []byte) {
		if plain, err := unwrap(text); err == nil {
			text = plain
		}
		archive = fmt.Appendf(archive, "\n--%s\nContent-Disposition: attachment; filename=%s\n%s\n%s", boundary, name, header, text)
	}
	add("vendor-data", vendorHeader+": yes\n", vendor)
	add("user-data", "", user)
	return fmt.Appendf(archive, "\n--%s--\n", boundary)
}
