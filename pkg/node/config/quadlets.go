package config

import "strings"

// quadlets turns Butane's systemd.quadlets into files.
func (l *loader) quadlets(root *node) {
	for _, quadlet := range l.Items(root.Get("systemd").Take("quadlets")) {
		l.onlyKeys(quadlet, "name", "rootful", "contents", "contents_local", "dropins")
		dir := "/etc/containers/systemd/"
		if !l.Bool(quadlet.Get("rootful")) {
			dir += "users/"
		}
		path := l.quadletFile(root, quadlet, dir)
		for _, dropin := range l.Items(quadlet.Get("dropins")) {
			l.onlyKeys(dropin, "name", "contents", "contents_local")
			l.quadletFile(root, dropin, path+".d/")
		}
	}
}

// quadletFile adds a Quadlet file or a drop-in to a directory, and returns its path.
func (l *loader) quadletFile(root, n *node, dir string) string {
	name := l.Text(n.Get("name"))
	if name == "" || strings.Contains(name, "/") {
		l.Errorf(n.At, "name must be a file name")
		return dir
	}
	contents := n.NewMap().Set("inline", n.Get("contents")).Set("local", n.Get("contents_local"))
	if !contents.Empty() {
		root.Append("storage.files", n.NewMap().Set("path", n.NewScalar(dir+name)).Set("contents", contents))
	}
	return dir + name
}
