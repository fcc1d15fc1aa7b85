package v2api

import (
	"io"
	"net/http"
	"strconv"
	"strings"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A member is one as v2 shows it. Both lists are there even when they are empty.
type member struct {
	ID         string   `json:"id"`
	Name       string   `json:"name"`
	PeerURLs   []string `json:"peerURLs"`
	ClientURLs []string `json:"clientURLs"`
}

func show(m *etcdserverpb.Member) member {
	return member{
		ID: strconv.FormatUint(m.ID, 16), Name: m.Name,
		PeerURLs: append([]string{}, m.PeerURLs...), ClientURLs: append([]string{}, m.ClientURLs...),
	}
}

func (a *api) listMembers(w http.ResponseWriter, r *http.Request) {
	members := []member{}
	for _, m := range a.server.Members() {
		members = append(members, show(m))
	}
	reply(w, http.StatusOK, map[string]any{"members": members})
}

// leading returns the member that leads, nil during an election.
func (a *api) leading() *etcdserverpb.Member {
	return a.server.Cluster().Member(a.server.Leader())
}

func (a *api) leadingMember(w http.ResponseWriter, r *http.Request) {
	leader := a.leading()
	if leader == nil {
		refuse(w, http.StatusServiceUnavailable, "During election")
		return
	}
	reply(w, http.StatusOK, show(leader))
}

// leader answers as etcd 0.4 did, with nothing but a URL.
func (a *api) leader(w http.ResponseWriter, r *http.Request) {
	leader := a.leading()
	if leader == nil || len(leader.PeerURLs) == 0 {
		refuse(w, http.StatusServiceUnavailable, "During election")
		return
	}
	io.WriteString(w, leader.PeerURLs[0])
}

func (a *api) machines(w http.ResponseWriter, r *http.Request) {
	urls := lists.FlatMap(a.server.Members(), (*etcdserverpb.Member).GetClientURLs)
	io.WriteString(w, strings.Join(urls, ", "))
}

func (a *api) addMember(w http.ResponseWriter, r *http.Request) {
	urls, ok := peerURLs(w, r)
	if !ok {
		return
	}
	added, err := a.server.AddMember(r.Context(), &etcdserverpb.MemberAddRequest{PeerURLs: urls})
	if err != nil {
		refuseMember(w, err)
		return
	}
	reply(w, http.StatusCreated, show(added))
}

func (a *api) updateMember(w http.ResponseWriter, r *http.Request) {
	id, ok := memberID(w, r)
	if !ok {
		return
	}
	urls, ok := peerURLs(w, r)
	if !ok {
		return
	}
	if err := a.server.UpdateMember(r.Context(), id, urls); err != nil {
		refuseMember(w, err)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

func (a *api) removeMember(w http.ResponseWriter, r *http.Request) {
	id, ok := memberID(w, r)
	if !ok {
		return
	}
	if err := a.server.RemoveMember(r.Context(), id); err != nil {
		refuseMember(w, err)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

func memberID(w http.ResponseWriter, r *http.Request) (uint64, bool) {
	id, err := strconv.ParseUint(r.PathValue("id"), 16, 64)
	if err != nil {
		refuse(w, http.StatusNotFound, "No such member: "+r.PathValue("id"))
	}
	return id, err == nil
}

// peerURLs reads the body of a request that adds or changes a member.
func peerURLs(w http.ResponseWriter, r *http.Request) ([]string, bool) {
	var body struct {
		PeerURLs []string `json:"peerURLs"`
	}
	return body.PeerURLs, decode(w, r, &body)
}

func refuseMember(w http.ResponseWriter, err error) {
	code := http.StatusInternalServerError
	switch status.Code(err) {
	case codes.NotFound:
		code = http.StatusNotFound
	case codes.FailedPrecondition:
		code = http.StatusConflict
	case codes.InvalidArgument:
		code = http.StatusBadRequest
	}
	refuse(w, code, status.Convert(err).Message())
}
