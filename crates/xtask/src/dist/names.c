/* Linked into every static program. Without it, glibc loads the modules that nsswitch.conf names,
 * such as myhostname. They bring a second C library into the process, and crash it. The services
 * `files` and `dns` are built into glibc since version 2.34. */

#include <nss.h>

__attribute__((constructor)) static void use_built_in_services(void) {
    __nss_configure_lookup("hosts", "files dns");
    __nss_configure_lookup("passwd", "files");
}
