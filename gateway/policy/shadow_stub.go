package policy

func (u *use) inShadow() bool { return u.p.shadow }
