package v2api

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/kv/internal/auth"
	"github.com/corebox-os/corebox/pkg/kv/internal/tree"
)

// A role is one as v2 shows it, and as it is told to change one.
type role struct {
	Role        string       `json:"role"`
	Permissions permissions  `json:"permissions"`
	Grant       *permissions `json:"grant,omitempty"`
	Revoke      *permissions `json:"revoke,omitempty"`
}

// permissions are patterns: a key, or with a star at the end all that begin so.
type permissions struct {
	KV struct {
		Read  []string `json:"read"`
		Write []string `json:"write"`
	} `json:"kv"`
}

// rights is a set of what somebody may do with a range, in the order of the types of v3.
type rights int

const (
	mayRead rights = 1 << iota
	mayWrite
)

// A span is a range of keys as v3 writes it.
type span struct{ key, end string }

// spans returns the ranges that a pattern means. One of a whole directory, /a/*, is also
// about the directory: to list it is to read the node /a.
func spans(pattern string) []span {
	prefix, ok := strings.CutSuffix(pattern, "*")
	if !ok {
		return []span{{pattern, ""}}
	}
	if prefix == "" {
		return []span{{"\x00", "\x00"}}
	}
	all := []span{{prefix, behind(prefix)}}
	if dir := strings.TrimSuffix(prefix, "/"); dir != prefix && dir != "" {
		all = append(all, span{dir, ""})
	}
	return all
}

// behind returns the first key after those that begin with prefix.
func behind(prefix string) string {
	return cmp.Or(string(tree.PrefixEnd(prefix)), "\x00")
}

// pattern is the other way round. A range that v3 alone can have is shown as its bounds.
func (s span) pattern() string {
	switch {
	case s.end == "":
		return s.key
	case s == span{"\x00", "\x00"}:
		return "*"
	case s.end == behind(s.key):
		return s.key + "*"
	}
	return "[" + s.key + ", " + s.end + ")"
}

func rightsOf(r *authpb.Role) map[span]rights {
	all := map[span]rights{}
	for _, p := range r.GetKeyPermission() {
		all[span{string(p.Key), string(p.RangeEnd)}] = rights(p.PermType) + 1
	}
	return all
}

func showRole(name string, r *authpb.Role) role {
	shown := role{Role: name}
	all := rightsOf(r)
	if name == auth.Root {
		all = map[span]rights{{"/", behind("/")}: mayRead | mayWrite}
	}
	for s, may := range all {
		if s.end == "" {
			may &^= all[span{s.key + "/", behind(s.key + "/")}] // the pattern of the directory says it
		}
		if may&mayRead != 0 {
			shown.Permissions.KV.Read = append(shown.Permissions.KV.Read, s.pattern())
		}
		if may&mayWrite != 0 {
			shown.Permissions.KV.Write = append(shown.Permissions.KV.Write, s.pattern())
		}
	}
	slices.Sort(shown.Permissions.KV.Read)
	slices.Sort(shown.Permissions.KV.Write)
	return shown
}

// change applies permissions to a role's rights, and returns the ranges that it touched.
func (p *permissions) change(all map[span]rights, grant bool) (touched []span) {
	if p == nil {
		return nil
	}
	for right, patterns := range map[rights][]string{mayRead: p.KV.Read, mayWrite: p.KV.Write} {
		for _, pattern := range patterns {
			for _, s := range spans(pattern) {
				if grant {
					all[s] |= right
				} else {
					all[s] &^= right
				}
				touched = append(touched, s)
			}
		}
	}
	return touched
}

// permit makes a role's rights be what was asked for.
func (a *api) permit(r *http.Request, asked *role) error {
	all := rightsOf(a.server.Auth().View().Role(asked.Role))
	had := maps.Clone(all)
	touched := asked.Permissions.change(all, true)
	touched = append(touched, asked.Grant.change(all, true)...)
	touched = append(touched, asked.Revoke.change(all, false)...)
	for _, s := range touched {
		if all[s] == had[s] {
			continue
		}
		had[s] = all[s]
		change := &etcdserverpb.InternalRaftRequest{AuthRoleRevokePermission: &etcdserverpb.AuthRoleRevokePermissionRequest{
			Role: asked.Role, Key: []byte(s.key), RangeEnd: []byte(s.end),
		}}
		if all[s] != 0 {
			change = &etcdserverpb.InternalRaftRequest{AuthRoleGrantPermission: &etcdserverpb.AuthRoleGrantPermissionRequest{
				Name: asked.Role, Perm: &authpb.Permission{PermType: authpb.Permission_Type(all[s] - 1), Key: []byte(s.key), RangeEnd: []byte(s.end)},
			}}
		}
		if err := a.manage(r, change); err != nil {
			return err
		}
	}
	return nil
}

func (a *api) listRoles(*http.Request) (int, any, error) {
	view, roles := a.server.Auth().View(), []role{}
	for _, name := range view.Roles() {
		if name != auth.Root {
			roles = append(roles, showRole(name, view.Role(name)))
		}
	}
	roles = append(roles, showRole(auth.Root, nil)) // which is always there
	return http.StatusOK, map[string]any{"roles": roles}, nil
}

func (a *api) getRole(r *http.Request) (int, any, error) {
	name := r.PathValue("name")
	found := a.server.Auth().View().Role(name)
	if found == nil && name != auth.Root {
		return 0, nil, refusal(http.StatusNotFound, "Role %s does not exist.", name)
	}
	return http.StatusOK, showRole(name, found), nil
}

func (a *api) deleteRole(r *http.Request) (int, any, error) {
	name := r.PathValue("name")
	if name == auth.Root {
		return 0, nil, refusal(http.StatusForbidden, "Cannot modify role %s: is root role.", name)
	}
	if a.server.Auth().View().Role(name) == nil {
		return 0, nil, refusal(http.StatusNotFound, "Role %s doesn't exist.", name)
	}
	return http.StatusOK, nil, a.manage(r, &etcdserverpb.InternalRaftRequest{AuthRoleDelete: &etcdserverpb.AuthRoleDeleteRequest{Role: name}})
}

func (a *api) putRole(r *http.Request) (int, any, error) {
	asked := &role{}
	if err := json.NewDecoder(r.Body).Decode(asked); err != nil {
		return 0, nil, refusal(http.StatusBadRequest, "Invalid JSON in request body.")
	}
	if asked.Role != r.PathValue("name") {
		return 0, nil, refusal(http.StatusBadRequest, "Role JSON name does not match the name in the URL")
	}
	if asked.Role == auth.Root {
		return 0, nil, refusal(http.StatusForbidden, "Cannot modify role %s: is root role.", asked.Role)
	}
	exists := a.server.Auth().View().Role(asked.Role) != nil
	if asked.Grant == nil && asked.Revoke == nil {
		if exists {
			return 0, nil, refusal(http.StatusConflict, "Role %s already exists.", asked.Role)
		}
		return http.StatusCreated, asked, a.addRole(r, asked)
	}
	if !exists {
		return 0, nil, refusal(http.StatusNotFound, "Role %s doesn't exist.", asked.Role)
	}
	if err := a.permit(r, asked); err != nil {
		return 0, nil, err
	}
	return http.StatusOK, showRole(asked.Role, a.server.Auth().View().Role(asked.Role)), nil
}

func (a *api) addRole(r *http.Request, asked *role) error {
	if err := a.manage(r, &etcdserverpb.InternalRaftRequest{AuthRoleAdd: &etcdserverpb.AuthRoleAddRequest{Name: asked.Role}}); err != nil {
		return err
	}
	return a.permit(r, asked)
}
