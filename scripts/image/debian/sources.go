package debian

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const (
	keyring = "/usr/share/keyrings/debian-archive-keyring"
	// templates tells tools such as software-properties where Debian's archive is; it
	// comes with python-apt-common, on Ubuntu too. Newer versions name it in lower case.
	templates = "/usr/share/python-apt/templates/[Dd]ebian.info"
)

// sources writes a sources.list for Suite. It ALWAYS has a security archive: without one the
// newest packages are those of the last point release.
func sources() (string, error) {
	main, security := strings.Fields(os.Getenv("COREBOX_DEBIAN_MIRROR")), strings.Fields(os.Getenv("COREBOX_DEBIAN_SECURITY_MIRROR"))
	if len(main) == 0 || len(security) == 0 {
		configuredMain, configuredSecurity, err := configured()
		if err != nil {
			return "", err
		}
		knownMain, knownSecurity := known()
		main = firstList(main, configuredMain, knownMain)
		security = firstList(security, configuredSecurity, knownSecurity)
	}
	if len(main) == 0 {
		return "", fmt.Errorf("cannot find a mirror of Debian %s in apt's sources; set COREBOX_DEBIAN_MIRROR to the URL of one", Suite)
	}
	if len(security) == 0 {
		return "", errors.New("cannot find Debian's security archive in apt's sources; " + securityHint)
	}
	options := ""
	for _, suffix := range []string{".pgp", ".gpg"} {
		if _, err := os.Stat(keyring + suffix); err == nil {
			options = "[signed-by=" + keyring + suffix + "] "
		}
	}
	var list strings.Builder
	for _, uri := range main {
		fmt.Fprintf(&list, "deb %s%s %s main contrib non-free-firmware\ndeb %s%s %s-updates main contrib non-free-firmware\n", options, uri, Suite, options, uri, Suite)
	}
	for _, uri := range security {
		fmt.Fprintf(&list, "deb %s%s %s-security main contrib non-free-firmware\n", options, uri, Suite)
	}
	return list.String(), nil
}

// newestSources returns the lines for unstable and experimental, from the mirrors of a sources.list.
func newestSources(list string) (more string) {
	for line := range strings.Lines(list) {
		if mirror, _, isMain := strings.Cut(line, " "+Suite+" main"); isMain {
			more += mirror + " unstable main\n" + mirror + " experimental main\n"
		}
	}
	return more
}

// firstList returns the first list that is not empty.
func firstList(lists ...[]string) []string {
	for _, list := range lists {
		if len(list) > 0 {
			return list
		}
	}
	return nil
}

// configured returns the archives of Debian itself that apt of this machine uses. Others
// may be among them; they are not signed with Debian's key and apt leaves them out.
func configured() (main, security []string, err error) {
	out, err := exec.Command("apt-get", "indextargets", "--format", "$(REPO_URI) $(RELEASE) $(COMPONENT)", "Created-By: Packages").Output()
	if err != nil {
		return nil, nil, fmt.Errorf("cannot list apt's sources: %w", err)
	}
	release, err := os.ReadFile("/etc/os-release")
	if err != nil {
		return nil, nil, err
	}
	if !strings.Contains("\n"+string(release), "\nID=debian\n") {
		return nil, nil, nil
	}
	seen := map[string]bool{}
	for line := range strings.Lines(string(out)) {
		fields := strings.Fields(line)
		if len(fields) != 3 || fields[2] != "main" || seen[fields[0]] {
			continue
		}
		uri, suite := fields[0], fields[1]
		switch {
		case strings.HasSuffix(suite, "-security"), strings.HasSuffix(suite, "/updates"):
			security = append(security, uri)
		case strings.HasSuffix(suite, "-updates"), strings.HasSuffix(suite, "-backports"):
			continue
		default:
			main = append(main, uri)
		}
		seen[uri] = true
	}
	return main, security, nil
}

// known returns the archives that this distribution knows for Debian.
func known() (main, security []string) {
	files, _ := filepath.Glob(templates) // the pattern is valid
	if len(files) == 0 {
		return nil, nil
	}
	text, err := os.ReadFile(files[0])
	if err != nil {
		return nil, nil
	}
	suite := ""
	for line := range strings.Lines(string(text)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		switch {
		case key == "Suite":
			suite = value
		case key != "BaseURI":
		case strings.HasSuffix(suite, "-security") && security == nil:
			security = []string{value}
		case !strings.ContainsAny(suite, "-/") && main == nil:
			main = []string{value}
		}
	}
	return main, security
}
