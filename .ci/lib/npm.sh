# Installs the packages of the web page, unless they are current. Call it in node/web.
install_npm_packages() {
    local stamp=node_modules/.installed-by-ci
    ! sha256sum --check --status "$stamp" 2>/dev/null || return 0
    npm ci --ignore-scripts --no-audit --no-fund
    sha256sum package.json package-lock.json >"$stamp"
}
