package cri

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/google/go-containerregistry/pkg/authn"
	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/registry"
)

// full returns the names of an image as kubelets know them, with the usual registry.
func full(familiar []string) (names []string) {
	for _, n := range familiar {
		ref, err := image.Parse(n)
		if err == nil {
			n = image.Full(ref.Context()) + strings.TrimPrefix(n, image.Repository(ref))
		}
		names = append(names, n)
	}
	return names
}

func described(i *image.Image) *runtime.Image {
	out := &runtime.Image{Id: i.ID.String(), RepoTags: full(i.Names), RepoDigests: full(i.Digests), Size: uint64(i.Size), Pinned: i.Pinned()}
	user, _, _ := strings.Cut(i.Config.Config.User, ":")
	if uid, err := strconv.ParseInt(user, 10, 64); err == nil {
		out.Uid = &runtime.Int64Value{Value: uid}
	} else {
		out.Username = user
	}
	return out
}

// imageRef is the digest by which a registry knows an image, or its ID.
func (s *Server) imageRef(id string) string {
	if i, err := s.Engine.Images.Find(id); err == nil && len(i.Digests) > 0 {
		return full(i.Digests)[0]
	}
	return id
}

func (s *Server) listImages(f *runtime.ImageFilter) (list []*runtime.Image, err error) {
	if wanted := f.GetImage().GetImage(); wanted != "" {
		i, err := s.Engine.Images.Find(wanted)
		if errors.Is(err, image.ErrNotFound) || errors.Is(err, image.ErrUnreadable) { // a pull repairs it
			return nil, nil
		}
		if err != nil {
			return nil, invalid(err.Error())
		}
		return []*runtime.Image{described(i)}, nil
	}
	images, err := s.Engine.Images.List()
	return lists.Map(images, described), err
}

// ListImages lists images, or the one that is asked for.
func (s *Server) ListImages(_ context.Context, ask *runtime.ListImagesRequest) (*runtime.ListImagesResponse, error) {
	list, err := s.listImages(ask.GetFilter())
	return &runtime.ListImagesResponse{Images: list}, err
}

// ImageStatus describes an image; one that is not there is none in the answer.
func (s *Server) ImageStatus(_ context.Context, ask *runtime.ImageStatusRequest) (*runtime.ImageStatusResponse, error) {
	if ask.GetImage().GetImage() == "" {
		return nil, invalid("the image name is missing")
	}
	list, err := s.listImages(&runtime.ImageFilter{Image: ask.GetImage()})
	if err != nil || len(list) == 0 {
		return &runtime.ImageStatusResponse{}, err
	}
	answer := &runtime.ImageStatusResponse{Image: list[0]}
	if i, err := s.Engine.Images.Find(list[0].GetId()); err == nil && ask.GetVerbose() {
		answer.Info = details(map[string]any{"imageSpec": i.Config})
	}
	return answer, nil
}

// PullImage fetches an image, and returns its ID.
func (s *Server) PullImage(ctx context.Context, ask *runtime.PullImageRequest) (*runtime.PullImageResponse, error) {
	ref, err := image.Parse(ask.GetImage().GetImage())
	if err != nil {
		return nil, invalid(err.Error())
	}
	auth := authn.Anonymous
	if a := ask.GetAuth(); a != nil {
		auth = authn.FromConfig(authn.AuthConfig{Username: a.GetUsername(), Password: a.GetPassword(), Auth: a.GetAuth(), IdentityToken: a.GetIdentityToken(), RegistryToken: a.GetRegistryToken()})
	}
	got, err := s.Registry.Pull(image.Caching(ctx), ref, auth, image.Platform(), func(registry.Progress) {})
	if err != nil {
		return nil, err
	}
	return &runtime.PullImageResponse{ImageRef: got.ID.String()}, nil
}

// RemoveImage removes an image with all its names. One that is not there is well removed.
func (s *Server) RemoveImage(_ context.Context, ask *runtime.RemoveImageRequest) (*runtime.RemoveImageResponse, error) {
	i, err := s.Engine.Images.Find(ask.GetImage().GetImage())
	if errors.Is(err, image.ErrNotFound) {
		return &runtime.RemoveImageResponse{}, nil
	}
	if err != nil {
		return nil, invalid(err.Error())
	}
	err = s.Engine.DeleteImage(i.ID)
	if errdefs.IsConflict(err) {
		return nil, errdefs.ErrFailedPrecondition.WithMessage(err.Error())
	}
	if err != nil {
		return nil, err
	}
	return &runtime.RemoveImageResponse{}, nil
}

// ImageFsInfo tells how much of the disk images take.
func (s *Server) ImageFsInfo(context.Context, *runtime.ImageFsInfoRequest) (*runtime.ImageFsInfoResponse, error) {
	images, containers := s.Engine.Folders("")
	return &runtime.ImageFsInfoResponse{
		ImageFilesystems: []*runtime.FilesystemUsage{s.disk.usage(images)}, ContainerFilesystems: []*runtime.FilesystemUsage{s.disk.usage(containers)},
	}, nil
}
