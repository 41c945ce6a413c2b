-- # Common statements
ALTER TABLE users ADD COLUMN city text;
ALTER TABLE users ADD COLUMN points int NOT NULL DEFAULT 0;
ALTER TABLE users ADD COLUMN points int NOT NULL;
ALTER TABLE users DROP COLUMN bio;
ALTER TABLE users RENAME COLUMN bio TO about;
ALTER TABLE users CHANGE bio about text;
  -- false alarm: The SQL does not show the column's old definition.
RENAME TABLE users TO people;
DROP TABLE notes;
ALTER TABLE users MODIFY age bigint;
  -- false alarm: The SQL does not show the column's old definition.
ALTER TABLE users MODIFY name varchar(50);
  -- false alarm: The SQL does not show the column's old definition.
ALTER TABLE users MODIFY email varchar(100) NOT NULL;
  -- false alarm: The SQL does not show the column's old definition.
ALTER TABLE users MODIFY status enum('new', 'paid', 'sent');
  -- false alarm: The SQL does not show the column's old definition.
ALTER TABLE users MODIFY status enum('paid', 'new');
  -- false alarm: The SQL does not show the column's old definition.
ALTER TABLE users ALTER score DROP DEFAULT;
ALTER TABLE users ADD UNIQUE (email);
CREATE INDEX name_key ON users (name);
ALTER TABLE orders ADD FOREIGN KEY (user_id) REFERENCES users (id);
ALTER TABLE orders ADD CHECK (total > 0);
ALTER TABLE users CONVERT TO CHARACTER SET utf8mb4;
UPDATE users SET spare = 1;

-- # Columns
ALTER TABLE users ADD city text AFTER name;
ALTER TABLE users ADD (city text, points int NOT NULL);
ALTER TABLE users ADD points int NOT NULL COMMENT 'no DEFAULT';
ALTER TABLE users ADD created timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP;
ALTER TABLE users ADD token char(36) DEFAULT (uuid());
ALTER TABLE users ADD years int DEFAULT (age + 1);
ALTER TABLE users ADD months int AS (age * 12) VIRTUAL;
ALTER TABLE users ADD months int AS (age * 12) STORED;
ALTER TABLE users ADD months int AS (age * 12) PERSISTENT;
ALTER TABLE users ADD points int CHECK (points > 0);
  -- false alarm: MariaDB accepts this form with `LOCK=NONE`, unlike `ADD CHECK`.
ALTER TABLE users ADD settings json;
ALTER TABLE users ADD handle varchar(20) UNIQUE;
ALTER TABLE orders ADD buyer int, ADD FOREIGN KEY (buyer) REFERENCES users (id);
  -- false alarm: The key can prevent a later DELETE, once rows refer to the deleted one.
ALTER TABLE notes ADD number int AUTO_INCREMENT PRIMARY KEY;
ALTER TABLE `users` DROP `bio`, ALGORITHM=INSTANT;
ALTER TABLE users MODIFY name varchar(10);
ALTER TABLE users MODIFY age int unsigned;
ALTER TABLE users MODIFY score int NOT NULL;
  -- false alarm: The SQL does not show the column's old definition.
ALTER TABLE users MODIFY score int NOT NULL, ALGORITHM=INSTANT;
ALTER TABLE users MODIFY status enum('paid');
ALTER TABLE users CHANGE COLUMN age age varchar(10);
ALTER TABLE users CHANGE bio BIO text;
  -- false alarm: The SQL does not show the column's old definition.
ALTER TABLE orders MODIFY id int NOT NULL;
  -- false alarm: The SQL does not show the column's old definition.
ALTER TABLE users ALTER score SET DEFAULT 5;

-- # Constraints and indexes
ALTER TABLE users ADD INDEX (name), ALGORITHM=INPLACE, LOCK=NONE;
ALTER TABLE users ADD INDEX (name), ALGORITHM=COPY;
ALTER TABLE users ADD FULLTEXT (bio);
CREATE FULLTEXT INDEX bio_key ON users (bio);
CREATE UNIQUE INDEX email_key ON users (email);
SET foreign_key_checks = 0;
  -- next file
  ALTER TABLE orders ADD FOREIGN KEY (user_id) REFERENCES users (id);
ALTER TABLE notes ADD PRIMARY KEY (id);
ALTER TABLE users DROP PRIMARY KEY;
ALTER TABLE users DROP INDEX login_key;
DROP INDEX age_key ON users;
  -- false alarm: The SQL does not show whether the index is unique.
ALTER TABLE users RENAME INDEX age_key TO by_age;

-- # Tables and partitions
ALTER TABLE notes RENAME memos;
ALTER TABLE notes ENGINE=MyISAM;
ALTER TABLE notes ENGINE=InnoDB;
  -- false alarm: The SQL does not show the old engine.
ALTER TABLE notes FORCE;
  -- false alarm: This table can be rebuilt without a lock. The SQL does not show that.
ALTER TABLE notes COMMENT 'DROP TABLE notes;';
ALTER TABLE users DEFAULT CHARACTER SET utf8mb4;
ALTER TABLE orders AUTO_INCREMENT = 5000;
TRUNCATE TABLE notes;
CREATE OR REPLACE TABLE notes (id int);
CREATE TABLE tags LIKE notes;
/*!50100 ALTER TABLE users DROP COLUMN bio */;
ALTER TABLE events ADD PARTITION (PARTITION p3 VALUES LESS THAN (151));
ALTER TABLE events DROP PARTITION p1;
ALTER TABLE events TRUNCATE PARTITION p1;
ALTER TABLE events REMOVE PARTITIONING;
ALTER TABLE notes PARTITION BY HASH (id) PARTITIONS 2;

-- # Rows and other objects
UPDATE users SET spare = 1 WHERE id BETWEEN 1 AND 10;
UPDATE users SET spare = 1 ORDER BY id LIMIT 10;
UPDATE users JOIN orders ON users.id = orders.user_id SET spare = total;
DELETE FROM notes;
DROP VIEW recent;
ALTER VIEW recent AS SELECT day AS date FROM events;
DROP FUNCTION tax;
CREATE TRIGGER guard BEFORE INSERT ON users FOR EACH ROW SIGNAL SQLSTATE '45000';
REVOKE INSERT ON shop.* FROM app;
EXECUTE IMMEDIATE 'DROP TABLE notes';
