#!/bin/sh
# Stands in for curl and GitHub: the last two arguments are the output file and the URL.
shift $(($# - 2))
case $2 in
https://github.com/cloud-hypervisor/*/download/v55.0/cloud-hypervisor-static) printf '#!/bin/sh\necho cloud-hypervisor v55.0\n' >"$1" ;;
https://github.com/cloud-hypervisor/*/CLOUDHV.fd) echo _FVH >"$1" ;;
*) exit 22 ;;
esac
