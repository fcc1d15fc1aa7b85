package main

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/theupdateframework/go-tuf/v2/metadata/trustedmetadata"

	"github.com/corebox-os/corebox/scripts/image/root"
	"github.com/corebox-os/corebox/scripts/internal/publisher"
)

// An updateSource is the repository that an image follows unless its node says otherwise.
type updateSource struct {
	url, root string
	published []byte // the root, if it is the publisher's
}

// defaultToPublisher follows the checkout's publisher, if there is one. A URL alone is a mirror of it.
func (u *updateSource) defaultToPublisher() error {
	settings, err := publisher.Read()
	if err != nil || settings == nil || u.root != "" {
		return err
	}
	u.url, u.root, u.published = cmp.Or(u.url, settings.URL), publisher.File, settings.Root
	return nil
}

func (u updateSource) trusted() ([]byte, error) {
	if u.root == publisher.File {
		return u.published, nil
	}
	return os.ReadFile(u.root)
}

func (u updateSource) add(t *root.Tree) error {
	if u.root != "" {
		trusted, err := u.trusted()
		if err == nil {
			_, err = trustedmetadata.New(trusted)
		}
		if err != nil {
			return fmt.Errorf("cannot use %s as the trusted root: %w", u.root, err)
		}
		t.Text("usr/lib/corebox/update-root.json", trusted)
	}
	if u.url == "" {
		return nil
	}
	if u.root == "" {
		return errors.New("cannot use an update URL without its trusted root")
	}
	for mirror := range strings.SplitSeq(u.url, ",") {
		parsed, err := url.Parse(mirror)
		if err != nil || parsed.Host == "" || !slices.Contains([]string{"http", "https", "oci", "oci+http"}, parsed.Scheme) || strings.ContainsAny(mirror, " #") {
			return fmt.Errorf("cannot use %q as the update URL: expected http://, https:// or oci://", mirror)
		}
	}
	t.Text("usr/lib/corebox/update.conf", []byte("REPOSITORY="+u.url+"\n"))
	return nil
}

// sourceDateVariable has the day of corebox's source, as scripts/source-date prints it. The builder does not ask
// git itself, so that the same files give the same image wherever they come from.
const sourceDateVariable = "COREBOX_SOURCE_DATE"

// addSourceDate lets a node warn of old source, however new its build is.
func addSourceDate(t *root.Tree, date string) error {
	if date == "" {
		return nil
	}
	if _, err := time.Parse(time.DateOnly, date); err != nil {
		return fmt.Errorf("cannot use %s=%s: expected a day such as 2027-01-31", sourceDateVariable, date)
	}
	t.Text("usr/lib/corebox/source-date", []byte(date+"\n"))
	return nil
}
