package survey

// MayStayClosed reports whether rules that admit nobody are those of release 0.8.0, and so no new mistake. Their owner
// comes in another way, as through a tunnel that ends on the node, and an upgrade must not open SSH to everybody.
func (r Record) MayStayClosed(root string) bool {
	isUpgrade := len(r.Listening) == 0
	return (isUpgrade || r.WasClosed) && !IsFirstBoot(root) && len(LastLogin(root)) == 0
}
