create_account postgres /var/lib/postgresql {{accountId}}
install_packages postgresql
version=$(ls /etc/postgresql)
if [ ! -e /data/var/lib/postgresql ]; then
  create_certificate postgres "/var/lib/postgresql/$version/main"
  systemctl start "postgresql@$version-main"
  runuser -u postgres -- psql --set ON_ERROR_STOP=1 <<'SQL'
SELECT 'CREATE ROLE app' WHERE to_regrole('app') IS NULL \gexec
ALTER ROLE app LOGIN PASSWORD '{{passwordHash}}';
SELECT 'CREATE ROLE admin' WHERE to_regrole('admin') IS NULL \gexec
ALTER ROLE admin SUPERUSER LOGIN PASSWORD '{{adminHash}}';
SELECT 'CREATE DATABASE app OWNER app' WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = 'app') \gexec
ALTER SYSTEM SET listen_addresses = '*';
ALTER SYSTEM SET ssl = on;
ALTER SYSTEM SET ssl_cert_file = 'server.pem';
ALTER SYSTEM SET ssl_key_file = 'server.pem';
SQL
  # The cloud's firewall limits the clients' addresses.
  echo 'hostssl all all all scram-sha-256' | runuser -u postgres -- tee -a "/etc/postgresql/$version/main/pg_hba.conf"
fi
systemctl disable --now postgresql "postgresql@$version-main"
keep_on_data_disk /etc/postgresql
keep_on_data_disk /var/lib/postgresql
