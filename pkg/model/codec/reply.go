package codec

// OutlineReply is the format of project.OutlineReply. Each kind is sent as a problem, with one more key that tells the kind.
var OutlineReply = Format{store: storeOutlineReply, load: loadOutlineReply}

func storeOutlineReply(item *object) {
	var sent object
	sent.set("service", "")
	sent.set("text", "")
	for _, kind := range []string{"problem", "step", "output"} {
		for _, m := range item.take[object](kind).members {
			sent.set(m.key, m.value)
		}
	}
	item.members = append(sent.members, item.members...)
}

func loadOutlineReply(item *object) {
	var kind string
	switch {
	case item.has("step"):
		kind = "step"
	case item.has("output"):
		kind = "output"
	case item.get[string]("text") != "", item.has("fatal"):
		kind = "problem"
	default: // a member, or a kind of a later release
		return
	}
	sent := item.clone()
	item.members = nil
	item.set(kind, sent)
}
