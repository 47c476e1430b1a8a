package system

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/windows"
)

// Windows never returns the numbers that package syscall calls ECONNRESET and so on.
var (
	refused       = []error{windows.WSAECONNREFUSED, windows.ERROR_CONNECTION_REFUSED}
	reset         = []error{windows.WSAECONNRESET, windows.WSAECONNABORTED, windows.ERROR_NETNAME_DELETED}
	addressInUse  = []error{windows.WSAEADDRINUSE}
	diskFull      = []error{windows.ERROR_DISK_FULL, windows.ERROR_HANDLE_DISK_FULL}
	outOfFiles    = []error{windows.WSAEMFILE, windows.ERROR_TOO_MANY_OPEN_FILES}
	passingAccept = []error{
		windows.WSAENOBUFS, windows.WSAEINTR, windows.WSAENETDOWN, windows.WSAENETUNREACH, windows.WSAEHOSTDOWN,
		windows.WSAEHOSTUNREACH, windows.ERROR_NOT_ENOUGH_MEMORY, windows.ERROR_NO_SYSTEM_RESOURCES,
	}
)

// ConfigDir returns the directory of the machine's weir configuration.
func ConfigDir() string {
	return filepath.Join(cmp.Or(os.Getenv("ProgramData"), `C:\ProgramData`), "weir")
}

// SyncDir makes the names in dir durable. It is no error if the file system can't do that.
func SyncDir(dir string) error {
	d, err := os.OpenFile(dir, os.O_WRONLY|windows.O_FILE_FLAG_BACKUP_SEMANTICS, 0) // a flush needs the right to write
	if err != nil {
		_, err = os.Stat(dir)
		return err
	}
	_ = d.Sync() // file systems that can't do it have no common error
	return d.Close()
}

// IsPrivateDir reports whether dir is a directory of this user's or the administrators', and no link. Its permissions are those
// of its parent, which for temporary files is in the user's profile.
func IsPrivateDir(dir string) bool {
	if info, err := os.Lstat(dir); err != nil || info.Mode().Type() != os.ModeDir {
		return false
	}
	security, err := windows.GetNamedSecurityInfo(dir, windows.SE_FILE_OBJECT, windows.OWNER_SECURITY_INFORMATION)
	if err != nil {
		return false
	}
	owner, _, err := security.Owner()
	if err != nil || owner == nil {
		return false
	}
	self, err := windows.GetCurrentProcessToken().GetTokenUser()
	return err == nil && (owner.Equals(self.User.Sid) || owner.IsWellKnown(windows.WinBuiltinAdministratorsSid))
}

// FileNumber returns the number that tells a file from the others on its file system, or 0 if that is unknown.
func FileNumber(path string) uint64 {
	f, err := os.Open(path)
	if err != nil {
		return 0
	}
	defer f.Close()
	var info windows.ByHandleFileInformation
	if windows.GetFileInformationByHandle(windows.Handle(f.Fd()), &info) != nil {
		return 0
	}
	return uint64(info.FileIndexHigh)<<32 | uint64(info.FileIndexLow)
}

// OpenFileLimit returns how many files and sockets the process may have open. On Windows only memory limits them.
func OpenFileLimit() (files int, known bool) { return 0, false }

// CPUTime returns the processor time that this process has used.
func CPUTime() (time.Duration, error) {
	var created, exited, kernel, user windows.Filetime
	if err := windows.GetProcessTimes(windows.CurrentProcess(), &created, &exited, &kernel, &user); err != nil {
		return 0, fmt.Errorf("GetProcessTimes: %w", err)
	}
	return duration(kernel) + duration(user), nil
}

func duration(t windows.Filetime) time.Duration {
	ticks := int64(t.HighDateTime)<<32 | int64(t.LowDateTime)
	return time.Duration(ticks) * 100 * time.Nanosecond
}
