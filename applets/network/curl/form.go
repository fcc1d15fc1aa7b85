package curl

import (
	"cmp"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net/textproto"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/applets/internal/stream"
)

// multipart builds the body of -F: name=text, name=@file and name=<file, each with
// ";type=" and ";filename=" behind it.
func (t *tool) multipart() (body *stream.Body, contentType string, err error) {
	body = &stream.Body{}
	w := multipart.NewWriter(body)
	for _, form := range t.forms {
		name, value, ok := strings.Cut(form, "=")
		if !ok {
			return nil, "", failf(2, "invalid form field %q: expected NAME=DATA", form)
		}
		value, kind, fileName := cutParameters(value)
		header := textproto.MIMEHeader{}
		disposition := fmt.Sprintf(`form-data; name="%s"`, quote(name))
		var content io.Reader = strings.NewReader(value)
		if strings.HasPrefix(value, "@") || strings.HasPrefix(value, "<") {
			file, err := t.open(value[1:])
			if err != nil {
				return nil, "", err
			}
			content = file // it stays open for each attempt
			if value[0] == '@' {
				fileName = cmp.Or(fileName, filepath.Base(value[1:]))
				if kind == "" {
					kind = mime.TypeByExtension(filepath.Ext(fileName))
				}
				kind = cmp.Or(kind, "application/octet-stream")
			}
		}
		if fileName != "" {
			disposition += fmt.Sprintf(`; filename="%s"`, quote(fileName))
		}
		header.Set("Content-Disposition", disposition)
		if kind != "" {
			header.Set("Content-Type", kind)
		}
		if _, err := w.CreatePart(header); err != nil {
			return nil, "", err
		}
		if err := body.Add(content); err != nil {
			return nil, "", failf(26, "Failed to read %s: %s", value, plain(err))
		}
	}
	err = w.Close()
	return body, w.FormDataContentType(), err
}

func quote(s string) string { return strings.NewReplacer(`\`, `\\`, `"`, `%22`).Replace(s) }

func cutParameters(value string) (rest, kind, fileName string) {
	for {
		i := strings.LastIndex(value, ";")
		if i < 0 {
			return value, kind, fileName
		}
		if text, ok := strings.CutPrefix(value[i+1:], "type="); ok {
			kind = text
		} else if text, ok := strings.CutPrefix(value[i+1:], "filename="); ok {
			fileName = strings.Trim(text, `"`)
		} else {
			return value, kind, fileName
		}
		value = value[:i]
	}
}
