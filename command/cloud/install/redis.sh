create_account redis /var/lib/redis {{accountId}}
install_packages redis-server
systemctl disable --now redis-server
# The cloud's firewall limits the clients' addresses.
runuser -u redis -- grep -q '^user default ' /etc/redis/redis.conf ||
  dd of=/etc/redis/redis.conf oflag=append,nofollow conv=notrunc status=none <<'END'
bind 0.0.0.0
tcp-keepalive 60
tls-port 6380
tls-cert-file /var/lib/redis/server.pem
tls-key-file /var/lib/redis/server.pem
tls-auth-clients no
appendonly yes
appendfsync always
user default on #{{passwordHash}} ~* &* +@all
END
[ -e /data/var/lib/redis ] || create_certificate redis /var/lib/redis
keep_on_data_disk /var/lib/redis
