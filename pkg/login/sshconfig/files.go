package sshconfig

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/base/hostfile"
	"github.com/corebox-os/corebox/pkg/login/sshconfig/revocation"
)

// Below returns a path of sshd_config as a name in an fs.FS of the root directory.
func Below(name string) string { return strings.TrimPrefix(path.Join("/", name), "/") }

// UserTokens returns the tokens that describe a user, as arguments of strings.NewReplacer.
func UserTokens(user account.User) []string {
	return []string{"%%", "%", "%h", user.Home, "%u", user.Name, "%U", strconv.Itoa(int(user.UID))}
}

// UserPath returns the file that a value of AuthorizedKeysFile or AuthorizedPrincipalsFile
// names for a user.
func UserPath(user account.User, name string) string {
	name = strings.NewReplacer(UserTokens(user)...).Replace(strings.TrimPrefix(name, "~/"))
	if path.IsAbs(name) {
		return name
	}
	return path.Join(user.Home, name)
}

// KeyFiles returns the paths of AuthorizedKeysFile for a user.
func (s Settings) KeyFiles(user account.User) (paths []string) {
	for _, name := range s.Args("authorizedkeysfile") {
		if !strings.EqualFold(name, "none") {
			paths = append(paths, UserPath(user, name))
		}
	}
	return paths
}

// SystemKeyFiles returns the files below the root whose keys a user always has: the
// administrator's, and what the node was started with (systemd.system-credentials(7)).
func SystemKeyFiles(user account.User) []string {
	const credentials = "run/credentials/@system"
	return []string{
		directory + "/authorized_keys.d/" + user.Name,
		credentials + "/ssh.authorized_keys." + user.Name,
		credentials + "/ssh.ephemeral-authorized_keys-all",
	}
}

// Revoked reads RevokedKeys, and the keys that the cluster has revoked. After an error every key must be refused.
func (s Settings) Revoked(root fs.FS) (list revocation.List, err error) {
	if s.Has("revokedkeys") {
		list, err = readRevoked(root, s.Value("revokedkeys"))
	}
	ofCluster, _ := fs.ReadFile(root, Below(revocation.ClusterFile)) // a damaged STATE must not lock the owner out
	return list.With(ofCluster), err
}

func readRevoked(root fs.FS, name string) (revocation.List, error) {
	text, err := fs.ReadFile(root, Below(name))
	if err != nil {
		return revocation.List{}, fmt.Errorf("cannot read the revoked keys: %w", err)
	}
	list, err := revocation.Parse(text)
	if err != nil {
		return list, fmt.Errorf("cannot read the revoked keys in %s: %w", name, err)
	}
	return list, nil
}

// CheckFiles reports what is wrong with the files that the configuration names.
func (c Config) CheckFiles(root fs.FS) (problems Problems) {
	for _, d := range c {
		name := d.Args[0]
		if strings.EqualFold(name, "none") {
			continue
		}
		switch d.Key {
		case "revokedkeys":
			if _, err := readRevoked(root, name); err != nil && !errors.Is(err, fs.ErrPermission) {
				problems.add(Invalid, d, "%v; the logins that this applies to would be refused", err)
			}
		case "banner", "trustedusercakeys":
			if _, err := fs.Stat(root, Below(name)); errors.Is(err, fs.ErrNotExist) {
				problems.add(Warning, d, "%s does not exist", name)
			}
		}
	}
	return problems
}

// CheckRootOwned says why a directory cannot be a ChrootDirectory, or why a program cannot be
// trusted to list keys: somebody but root could change it or a directory above it.
func CheckRootOwned(name string, stat func(string) (fs.FileInfo, error)) error {
	for at := path.Join("/", name); ; at = path.Dir(at) {
		info, err := stat(at)
		if err != nil {
			return err
		}
		owner, known := info.Sys().(*hostfile.Stat)
		if known && owner.Uid != 0 || info.Mode().Perm()&0o022 != 0 {
			return fmt.Errorf("%s must belong to root and be writable by nobody else", at)
		}
		if at == "/" {
			return nil
		}
	}
}

// Chroot returns the ChrootDirectory of a user, or "".
func (s Settings) Chroot(user account.User) string {
	if !s.Has("chrootdirectory") {
		return ""
	}
	return strings.NewReplacer(UserTokens(user)...).Replace(s.Value("chrootdirectory"))
}

// GeneratedHostKeys are the names of the host keys that sshd makes.
func GeneratedHostKeys() []string { return []string{"ssh_host_ed25519_key", "ssh_host_ecdsa_key"} }

// HostKeys is the choice of host keys that a configuration makes.
type HostKeys struct {
	Generated    []string // among GeneratedHostKeys
	Files        []string // of HostKey
	Private      [][]byte // their contents
	Certificates [][]byte // the contents of HostCertificate
}

// HostKeys reads HostKey and HostCertificate. A generated key stands in for a missing file of
// its name in /etc/ssh, which other systems make and hardening guides name. If no key is left,
// that is Invalid, and the generated ones are used.
func (s Settings) HostKeys(root fs.FS) (keys HostKeys, problems Problems) {
	var algorithms []string
	for _, d := range s["hostkey"] {
		name := Below(d.Args[0])
		text, key, err := s.readHostKey(root, name)
		isStandardPlace := path.Dir(name) == directory || path.Dir(name) == "var/lib/corebox/ssh"
		isGenerated := isStandardPlace && slices.Contains(GeneratedHostKeys(), path.Base(name))
		switch {
		case errors.Is(err, fs.ErrNotExist) && isGenerated:
			keys.Generated = append(keys.Generated, path.Base(name))
		case err != nil:
			problems.add(Warning, d, "%v", err)
		default:
			keys.Files, keys.Private = append(keys.Files, "/"+name), append(keys.Private, text)
			algorithms = append(algorithms, algorithmsOf(key)...)
		}
	}
	if keys.Generated == nil && keys.Files == nil {
		keys.Generated = GeneratedHostKeys()
		if s["hostkey"] != nil {
			problems.add(Invalid, s["hostkey"][0], "none of the host keys can be used")
		}
	}
	for _, name := range keys.Generated {
		algorithm := ssh.KeyAlgoECDSA256
		if strings.Contains(name, "ed25519") {
			algorithm = ssh.KeyAlgoED25519
		}
		algorithms = append(algorithms, algorithm)
	}
	for _, d := range s["hostcertificate"] {
		text, certificate, err := readHostCertificate(root, Below(d.Args[0]))
		if err != nil {
			problems.add(Warning, d, "%v", err)
			continue
		}
		keys.Certificates = append(keys.Certificates, text)
		for _, algorithm := range algorithmsOf(certificate.Key) {
			if slices.Contains(algorithms, algorithm) {
				algorithms = append(algorithms, CertificateAlgorithm(algorithm))
			}
		}
	}
	accepted := s.Algorithms("hostkeyalgorithms")
	isUsable := slices.ContainsFunc(algorithms, func(name string) bool { return slices.Contains(accepted, name) })
	if !isUsable && s["hostkeyalgorithms"] != nil {
		problems.add(Invalid, s["hostkeyalgorithms"][0], "none of the host keys has such an algorithm; they have %s", strings.Join(algorithms, ","))
	}
	return keys, problems
}

func (s Settings) readHostKey(root fs.FS, name string) ([]byte, ssh.PublicKey, error) {
	info, err := fs.Stat(root, name)
	if err != nil {
		return nil, nil, err
	}
	if info.Mode().Perm()&0o077 != 0 {
		return nil, nil, fmt.Errorf("others can read /%s; give it the mode 0600", name)
	}
	text, err := fs.ReadFile(root, name)
	if err != nil {
		return nil, nil, err
	}
	signer, err := ssh.ParsePrivateKey(text)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot use /%s: %w", name, err)
	}
	key := signer.PublicKey()
	if !slices.Contains(SignatureAlgorithms(), algorithmsOf(key)[0]) {
		return nil, nil, fmt.Errorf("cannot use /%s: keys of type %s are not supported", name, key.Type())
	}
	return text, key, s.checkRSASize(key)
}

func readHostCertificate(root fs.FS, name string) ([]byte, *ssh.Certificate, error) {
	text, err := fs.ReadFile(root, name)
	if err != nil {
		return nil, nil, err
	}
	key, _, _, _, _ := ssh.ParseAuthorizedKey(text) // nil after an error
	certificate, ok := key.(*ssh.Certificate)
	if !ok || certificate.CertType != ssh.HostCert {
		return nil, nil, fmt.Errorf("/%s is not a host certificate", name)
	}
	return text, certificate, nil
}
