package sudopolicy

import (
	"crypto"
	_ "crypto/sha256" // for crypto.Hash.New
	_ "crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/base/glob"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/posixre"
)

// A verdict is what a list says about somebody or something.
type verdict int

const (
	unlisted verdict = iota
	allowed
	denied
)

// judge returns the verdict of the last member that fits. fits is not asked about aliases.
func (p *Policy) judge(kind aliasKind, list []member, fits func(member) bool) verdict {
	judged := map[string]verdict{} // an alias within itself is unlisted
	var walk func([]member) verdict
	walk = func(list []member) verdict {
		for _, m := range slices.Backward(list) {
			v, isJudged := judged[m.name]
			a, isAlias := p.aliases[aliasName{kind, m.name}]
			switch {
			case !isAlias || m.literal:
				v = unlisted
				if fits(m) {
					v = allowed
				}
			case !isJudged:
				judged[m.name] = unlisted
				v = walk(a.members)
				judged[m.name] = v
			}
			if v != unlisted && m.negated {
				return allowed + denied - v
			}
			if v != unlisted {
				return v
			}
		}
		return unlisted
	}
	return walk(list)
}

// mayAllow is judge for a list that may have opaque members. It errs towards yes.
func (p *Policy) mayAllow(kind aliasKind, list []member, fits func(member) bool) bool {
	if p.opaqueIn(kind, list...) == "" {
		return p.judge(kind, list, fits) == allowed
	}
	return slices.ContainsFunc(p.expand(kind, list...), func(m member) bool {
		return !m.negated && (m.opaque != "" || fits(m))
	})
}

// opaqueIn describes the first opaque member of a list and of its aliases, or is "".
func (p *Policy) opaqueIn(kind aliasKind, list ...member) string {
	if !p.hasOpaque {
		return ""
	}
	return lists.First(p.expand(kind, list...), func(m member) bool { return m.opaque != "" }).opaque
}

// A Person is a user with their groups, the primary one included.
type Person struct {
	account.User
	Groups []account.Group
	// InGroup may be set in place of Groups, if only the names of groups can be tested.
	InGroup func(name string) bool
}

// PersonOf looks up the groups of a user.
func PersonOf(db *account.Database, user account.User) Person {
	isMember := func(g account.Group) bool { return g.GID == user.GID || slices.Contains(g.Members, user.Name) }
	return Person{User: user, Groups: lists.Filter(db.Groups, isMember)}
}

// is reports whether a member names the person. There are no netgroups or foreign groups.
func (p Person) is(m member) bool {
	group, isGroup := strings.CutPrefix(m.name, "%")
	if !isGroup {
		return m.isAll() || names(m.name, p.Name, p.UID)
	}
	if p.InGroup != nil {
		return p.InGroup(group)
	}
	return names(group, "", p.GID) || slices.ContainsFunc(p.Groups, func(g account.Group) bool { return names(group, g.Name, g.GID) })
}

// names reports whether a word is a name, in any case, or an ID in the form #1000.
func names(word, name string, id uint32) bool {
	if digits, isID := strings.CutPrefix(word, "#"); isID {
		n, err := strconv.ParseUint(digits, 10, 32)
		return err == nil && uint32(n) == id
	}
	return strings.EqualFold(word, name)
}

// A Host is where sudo runs.
type Host struct {
	Name      string
	Addresses []netip.Prefix // with the lengths of their networks; none of the loopback
	// MatchesAll makes every address in sudoers one of this host's, for when its own are unknown.
	MatchesAll bool
}

func (h Host) is(m member) bool {
	text, mask, hasMask := strings.Cut(m.name, "/")
	address, err := netip.ParseAddr(text)
	if err != nil {
		name := h.Name
		if !strings.Contains(m.name, ".") {
			name, _, _ = strings.Cut(name, ".")
		}
		return m.isAll() || glob.Match(m.name, name, true)
	}
	network := net.IPNet{IP: address.AsSlice()} // without a mask it contains nothing
	if bits, err := strconv.Atoi(mask); err == nil {
		network.Mask = net.CIDRMask(bits, address.BitLen())
	} else if dotted, err := netip.ParseAddr(mask); err == nil {
		network.Mask = dotted.AsSlice() // it need not be contiguous
	}
	return h.MatchesAll || slices.ContainsFunc(h.Addresses, func(own netip.Prefix) bool {
		if hasMask {
			return network.Contains(own.Addr().AsSlice())
		}
		return address == own.Addr() || address == own.Masked().Addr()
	})
}

// A Command is what a user wants to run.
type Command struct {
	Files fs.FS  // of the root directory
	Path  string // absolute and clean, or a name that was not found
	Args  []string
}

// runAs returns the path by which a member names the command, or "" if it does not name it. That
// path must be run, because the caller may control the other one.
//
// Two paths name one command if they lead to one file AND end in one name. All applets are one
// file, and the name chooses among them.
func (c Command) runAs(m member) string {
	found := c.locate(m)
	if found == "" || !c.hasArguments(m.args) {
		return ""
	}
	if m.digests != nil && !slices.ContainsFunc(m.digests, func(digest string) bool { return c.hasDigest(found, digest) }) {
		return ""
	}
	return found
}

func (c Command) locate(m member) string {
	switch {
	case m.isAll():
		return c.Path
	case !path.IsAbs(c.Path):
		return ""
	case strings.HasPrefix(m.name, "^") && matchesExpression(m.name, c.Path):
		return c.Path
	case !path.IsAbs(m.name):
		return ""
	}
	dirPattern, namePattern := path.Split(m.name)
	name := path.Base(c.Path)
	wanted, err := fs.Stat(c.Files, c.Path[1:])
	if err != nil || namePattern != "" && !glob.Match(namePattern, name, false) {
		return ""
	}
	dirs, _ := fs.Glob(c.Files, path.Join(".", strings.ReplaceAll(dirPattern, "[!", "[^"))) // a malformed pattern finds none
	for _, dir := range dirs {
		if info, err := fs.Stat(c.Files, path.Join(dir, name)); err == nil && os.SameFile(info, wanted) {
			return path.Join("/", dir, name)
		}
	}
	return ""
}

func (c Command) hasArguments(pattern string) bool {
	given := strings.Join(c.Args, " ")
	switch {
	case pattern == "":
		return true
	case pattern == `""`:
		return len(c.Args) == 0
	case pattern[0] == '^':
		return matchesExpression(pattern, given)
	}
	return glob.Match(pattern, given, false)
}

// compile reads an extended expression of regcomp(3), in which sudo allows (?i) after the ^.
func compile(expression string) (*posixre.Regexp, error) {
	const maxExpression = 1024
	if len(expression) > maxExpression {
		return nil, fmt.Errorf("a regular expression has more than %d characters", maxExpression)
	}
	if rest, ok := strings.CutPrefix(expression, "^(?i)"); ok {
		return posixre.Compile("^"+rest, posixre.Extended|posixre.ASCII|posixre.FoldCase)
	}
	if danglingRepeat(expression) {
		return nil, fmt.Errorf("invalid pattern '%s': nothing to repeat", expression)
	}
	return posixre.Compile(expression, posixre.Extended|posixre.ASCII)
}

// danglingRepeat finds what regcomp(3) rejects and grep lets pass, such as Perl's (?:...).
func danglingRepeat(expression string) bool {
	unescaped := strings.NewReplacer(`\\`, "x", `\(`, "x").Replace(expression)
	return strings.Contains(unescaped, "(?") || strings.IndexAny(unescaped[1:], "*+?") == 0
}

func matchesExpression(expression, text string) bool {
	compiled, err := compile(expression)
	return err == nil && compiled.Match([]byte(text))
}

// decodeDigest reads ALGORITHM:VALUE, whose value is in hexadecimal or base64.
func decodeDigest(digest string) (crypto.Hash, []byte, error) {
	algorithm, value, _ := strings.Cut(digest, ":")
	hash := map[string]crypto.Hash{"sha224": crypto.SHA224, "sha256": crypto.SHA256, "sha384": crypto.SHA384, "sha512": crypto.SHA512}[algorithm]
	sum, err := hex.DecodeString(value)
	if err != nil {
		sum, err = base64.RawStdEncoding.DecodeString(strings.TrimRight(value, "="))
	}
	if err != nil || len(sum) != hash.Size() {
		return 0, nil, fmt.Errorf("%q is not a digest of %s", value, algorithm)
	}
	return hash, sum, nil
}

func (c Command) hasDigest(name, digest string) bool {
	algorithm, wanted, _ := decodeDigest(digest) // checked when it was read
	if info, err := fs.Stat(c.Files, name[1:]); err != nil || !info.Mode().IsRegular() {
		return false
	}
	f, err := c.Files.Open(name[1:])
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	hash := algorithm.New()
	_, err = io.Copy(hash, f)
	return err == nil && slices.Equal(hash.Sum(nil), wanted)
}
