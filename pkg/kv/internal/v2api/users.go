package v2api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/kv/internal/auth"
	"github.com/corebox-os/corebox/pkg/kv/policy"
)

// guest is the role of those who do not say who they are, which only v2 has. In the store it
// is the role of a user of that name, who has no password.
const guest = "guest"

// A user is one as v2 is told to change him, and as it answers then.
type user struct {
	User     string   `json:"user"`
	Password string   `json:"password,omitempty"`
	Roles    []string `json:"roles"`
	Grant    []string `json:"grant,omitempty"`
	Revoke   []string `json:"revoke,omitempty"`
}

type userWithRoles struct {
	User  string `json:"user"`
	Roles []role `json:"roles,omitempty"`
}

// routes of /v2/auth. Only those may use them who have the role root, once users are checked.
func (a *api) authRoutes() map[string]http.HandlerFunc {
	return map[string]http.HandlerFunc{
		"GET /v2/auth/enable":          a.authEnabled,
		"PUT /v2/auth/enable":          a.answer(a.enableAuth),
		"DELETE /v2/auth/enable":       a.answer(a.disableAuth),
		"GET /v2/auth/users":           a.answer(a.listUsers),
		"GET /v2/auth/users/{name}":    a.answer(a.getUser),
		"PUT /v2/auth/users/{name}":    a.answer(a.putUser),
		"DELETE /v2/auth/users/{name}": a.answer(a.deleteUser),
		"GET /v2/auth/roles":           a.answer(a.listRoles),
		"GET /v2/auth/roles/{name}":    a.answer(a.getRole),
		"PUT /v2/auth/roles/{name}":    a.answer(a.putRole),
		"DELETE /v2/auth/roles/{name}": a.answer(a.deleteRole),
	}
}

// A problem is why a request about users is refused.
type problem struct {
	status int
	text   string
}

func (p *problem) Error() string { return "auth: " + p.text }

func refusal(status int, format string, args ...any) error {
	return &problem{status, fmt.Sprintf(format, args...)}
}

// answer serves what returns the answer's status and body; a body of nil is none.
func (a *api) answer(serve func(r *http.Request) (int, any, error)) http.HandlerFunc {
	return a.admin(func(w http.ResponseWriter, r *http.Request) {
		r.Body = http.MaxBytesReader(w, r.Body, maxJSON)
		code, body, err := serve(r)
		switch p, known := err.(*problem); {
		case known:
			refuse(w, p.status, p.Error())
		case err != nil:
			refuse(w, http.StatusConflict, status.Convert(err).Message())
		case body == nil:
			w.WriteHeader(code)
		default:
			reply(w, code, body)
		}
	})
}

// manage has a change of users or roles made. That the caller may is known.
func (a *api) manage(r *http.Request, change *etcdserverpb.InternalRaftRequest) error {
	if err := policy.Of(r.Context()).Propose(change, a.server.Leases().Keys); err != nil {
		return err
	}
	change.Header = &etcdserverpb.RequestHeader{Username: auth.Root}
	_, err := a.server.Do(r.Context(), change)
	return err
}

func (a *api) authEnabled(w http.ResponseWriter, r *http.Request) {
	reply(w, http.StatusOK, map[string]bool{"enabled": a.server.Auth().View().Enabled})
}

func (a *api) enableAuth(r *http.Request) (int, any, error) {
	view := a.server.Auth().View()
	if view.Enabled {
		return 0, nil, refusal(http.StatusConflict, "already enabled")
	}
	if view.User(auth.Root) == nil {
		return 0, nil, refusal(http.StatusConflict, "No root user available, please create one")
	}
	if view.User(guest) == nil {
		if err := a.addGuest(r, view.Role(guest) == nil); err != nil {
			return 0, nil, err
		}
	}
	return http.StatusOK, nil, a.manage(r, &etcdserverpb.InternalRaftRequest{AuthEnable: &etcdserverpb.AuthEnableRequest{}})
}

// addGuest lets those who do not say who they are do everything, as etcd 2 does until
// somebody changes the role.
func (a *api) addGuest(r *http.Request, addRole bool) error {
	if addRole {
		all := role{Role: guest}
		all.Permissions.KV.Read, all.Permissions.KV.Write = []string{"/*"}, []string{"/*"}
		if err := a.addRole(r, &all); err != nil {
			return err
		}
	}
	add := &etcdserverpb.AuthUserAddRequest{Name: guest, Options: &authpb.UserAddOptions{NoPassword: true}}
	if err := a.manage(r, &etcdserverpb.InternalRaftRequest{AuthUserAdd: add}); err != nil {
		return err
	}
	return a.grantRole(r, guest, guest)
}

func (a *api) disableAuth(r *http.Request) (int, any, error) {
	if !a.server.Auth().View().Enabled {
		return 0, nil, refusal(http.StatusConflict, "already disabled")
	}
	return http.StatusOK, nil, a.manage(r, &etcdserverpb.InternalRaftRequest{AuthDisable: &etcdserverpb.AuthDisableRequest{}})
}

func showUser(view *auth.View, name string) userWithRoles {
	shown := userWithRoles{User: name}
	for _, name := range view.User(name).GetRoles() {
		shown.Roles = append(shown.Roles, showRole(name, view.Role(name)))
	}
	return shown
}

func (a *api) listUsers(*http.Request) (int, any, error) {
	view, users := a.server.Auth().View(), []userWithRoles{}
	for _, name := range view.Users() {
		if name != guest {
			users = append(users, showUser(view, name))
		}
	}
	return http.StatusOK, map[string]any{"users": users}, nil
}

func (a *api) getUser(r *http.Request) (int, any, error) {
	view, name := a.server.Auth().View(), r.PathValue("name")
	if view.User(name) == nil || name == guest {
		return 0, nil, refusal(http.StatusNotFound, "User %s does not exist.", name)
	}
	return http.StatusOK, showUser(view, name), nil
}

func (a *api) deleteUser(r *http.Request) (int, any, error) {
	view, name := a.server.Auth().View(), r.PathValue("name")
	if view.User(name) == nil {
		return 0, nil, refusal(http.StatusNotFound, "User %s does not exist", name)
	}
	if name == auth.Root && view.Enabled {
		return 0, nil, refusal(http.StatusForbidden, "Cannot delete root user while auth is enabled.")
	}
	return http.StatusOK, nil, a.manage(r, &etcdserverpb.InternalRaftRequest{AuthUserDelete: &etcdserverpb.AuthUserDeleteRequest{Name: name}})
}

func (a *api) putUser(r *http.Request) (int, any, error) {
	asked := &user{}
	if err := json.NewDecoder(r.Body).Decode(asked); err != nil {
		return 0, nil, refusal(http.StatusBadRequest, "Invalid JSON in request body.")
	}
	if asked.User != r.PathValue("name") {
		return 0, nil, refusal(http.StatusBadRequest, "User JSON name does not match the name in the URL")
	}
	code := http.StatusOK
	had := a.server.Auth().View().User(asked.User)
	if err := checkRoles(asked, had.GetRoles()); err != nil {
		return 0, nil, err
	}
	if had == nil {
		code = http.StatusCreated
		if asked.Password == "" {
			return 0, nil, refusal(http.StatusBadRequest, "Cannot create user %s with an empty password", asked.User)
		}
		if asked.User == auth.Root {
			asked.Grant = append(asked.Grant, auth.Root)
		}
	}
	if err := a.setPassword(r, asked, had == nil); err != nil {
		return 0, nil, err
	}
	for _, role := range append(asked.Grant, asked.Roles...) {
		if err := a.grantRole(r, asked.User, role); err != nil {
			return 0, nil, err
		}
	}
	for _, role := range asked.Revoke {
		revoke := &etcdserverpb.AuthUserRevokeRoleRequest{Name: asked.User, Role: role}
		if err := a.manage(r, &etcdserverpb.InternalRaftRequest{AuthUserRevokeRole: revoke}); err != nil {
			return 0, nil, err
		}
	}
	return code, &user{User: asked.User, Roles: a.server.Auth().View().User(asked.User).GetRoles()}, nil
}

// checkRoles refuses what would change nothing, as etcd 2 does.
func checkRoles(asked *user, had []string) error {
	for _, role := range asked.Grant {
		if slices.Contains(had, role) {
			return refusal(http.StatusConflict, "Granting duplicate role %s for user %s", role, asked.User)
		}
	}
	for _, role := range asked.Revoke {
		if !slices.Contains(had, role) {
			return refusal(http.StatusConflict, "Revoking ungranted role %s for user %s", role, asked.User)
		}
	}
	return nil
}

func (a *api) setPassword(r *http.Request, asked *user, add bool) error {
	if asked.Password == "" {
		return nil
	}
	hash, err := a.config.Callers.Hash(asked.Password)
	if err != nil {
		return refusal(http.StatusBadRequest, "%v", err)
	}
	if add {
		return a.manage(r, &etcdserverpb.InternalRaftRequest{AuthUserAdd: &etcdserverpb.AuthUserAddRequest{Name: asked.User, HashedPassword: hash}})
	}
	change := &etcdserverpb.AuthUserChangePasswordRequest{Name: asked.User, HashedPassword: hash}
	return a.manage(r, &etcdserverpb.InternalRaftRequest{AuthUserChangePassword: change})
}

func (a *api) grantRole(r *http.Request, user, role string) error {
	return a.manage(r, &etcdserverpb.InternalRaftRequest{AuthUserGrantRole: &etcdserverpb.AuthUserGrantRoleRequest{User: user, Role: role}})
}
