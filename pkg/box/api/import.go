package api

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/containerd/errdefs"
)

// importSource opens the archive of an import: the request's body, or a download. It also returns
// the source for the image's history, without a password or a query, which may be a signature.
func importSource(r *http.Request) (files io.ReadCloser, source string, err error) {
	source = r.FormValue("fromSrc")
	if source == "-" {
		return r.Body, source, nil
	}
	if !strings.Contains(source, "://") {
		source = "http://" + source
	}
	address, err := url.Parse(source)
	if err != nil || address.Host == "" || address.Scheme != "http" && address.Scheme != "https" {
		return nil, "", invalid("invalid source of an import: use - or an HTTP or HTTPS URL")
	}
	source = address.Scheme + "://" + address.Host + address.EscapedPath()
	request, err := http.NewRequestWithContext(r.Context(), http.MethodGet, address.String(), nil)
	if err != nil {
		return nil, "", err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, "", fmt.Errorf("cannot download the archive: %w", err)
	}
	if response.StatusCode == http.StatusOK {
		return response.Body, source, nil
	}
	_ = response.Body.Close()
	kind := errdefs.ErrUnknown.WithMessage
	if response.StatusCode == http.StatusNotFound {
		kind = errdefs.ErrNotFound.WithMessage
	}
	return nil, "", kind("cannot download " + source + ": " + response.Status)
}
